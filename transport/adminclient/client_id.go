package adminclient

import "strings"

// searchedPages bounds the search for a client's id. Lists begin with the oldest, and that is what gets stuck.
const searchedPages = 20

// storedID translates the id that clients log, the unique key, into that of the record in a list. It returns "" if the
// list has none or cannot be read. page gives both ids of each entry to found, and returns where the list continues.
func storedID(id string, page func(from string, found func(stored, unique string)) (next string)) (string, error) {
	var ids []string
	for from, n := "", 0; n == 0 || from != "" && n < searchedPages; n++ {
		from = page(from, func(stored, unique string) {
			if id != "" && strings.EqualFold(unique, id) {
				ids = append(ids, stored)
			}
		})
	}
	if len(ids) > 1 { // A producer has repeated its send.
		return "", refusalf("%d messages have the id %.100q; name one of them: %s", len(ids), id,
			strings.Join(ids[:min(len(ids), 10)], ", "))
	}
	return strings.Join(ids, ""), nil
}
