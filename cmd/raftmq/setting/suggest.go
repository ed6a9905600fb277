package setting

import "strings"

// Nearest returns the candidate that a mistyped word most likely meant, or "" if none or several are as near.
func Nearest(word string, candidates []string) string {
	typed := normalized(word)
	if typed == "" {
		return ""
	}
	var best string
	least, tie := 1+max(1, len(typed)/4), false
	for _, c := range candidates {
		name := normalized(c)
		distance := editDistance(typed, name)
		if distance > 0 && len(typed) >= 4 && strings.HasPrefix(name, typed) {
			distance = 1 // a beginning of the name
		}
		switch {
		case distance < least:
			best, least, tie = c, distance, false
		case distance == least && best != "" && c != best:
			tie = true
		}
	}
	if tie {
		return ""
	}
	return best
}

// normalized is a name as people remember it: without case and separators.
func normalized(name string) string { return separators.Replace(strings.ToLower(name)) }

var separators = strings.NewReplacer("-", "", "_", "", ".", "", " ", "")

// editDistance counts the letters that are wrong, missing, surplus or swapped with their neighbour.
func editDistance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			replace := rows[i-1][j-1]
			if a[i-1] != b[j-1] {
				replace++
			}
			rows[i][j] = min(replace, rows[i-1][j]+1, rows[i][j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}

// didYouMean is the end of a message about an unknown name.
func didYouMean(name string) string {
	if name == "" {
		return ""
	}
	return ": did you mean " + name + "?"
}
