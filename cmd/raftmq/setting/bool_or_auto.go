package setting

import (
	"strconv"
	"strings"

	"raftmq/commitlog/quantity"
)

// BoolOrAuto is the string "true", "false" or "auto". Like a Bool, its flag needs no value.
func BoolOrAuto() Kind {
	return Text("", "true, false or auto", func(text string) (string, error) {
		if strings.EqualFold(text, "auto") {
			return "auto", nil
		}
		b, err := quantity.ParseBool(text)
		if err != nil {
			return "", ErrNotAllowed
		}
		return strconv.FormatBool(b), nil
	})
}
