package app

import (
	"slices"
	"strings"

	"raftmq/cmd/raftmq/setting"
)

// listenOr is a listen address or one of some words.
func listenOr(words ...string) setting.Kind {
	return setting.Text("address", strings.Join(words, ", ")+" or host:port", func(text string) (string, error) {
		if word := strings.ToLower(text); slices.Contains(words, word) {
			return word, nil
		}
		return setting.ListenAddress(text)
	})
}

func joinAddress(text string) error {
	host, _, err := setting.SplitAddress(text)
	if err == nil && host == "" {
		err = setting.ErrNotAllowed
	}
	return err
}
