package drill

// liteDrills are incidents of lite topics.
func liteDrills() []Drill {
	return []Drill{{
		Name:  "lite-topics",
		About: "an application has begun nearly as many lite topics as the broker group allows",
		Signs: []Sign{{Alert: "RaftMQLiteTopics", status: `there are 4 lite topics, and new names are refused at 5`}},
		flags: []string{"--max-lite-topics", "5"},
		cause: beginLiteTopics,
	}}
}

func beginLiteTopics(s *site) (cure func()) {
	s.raftmq("topic", "create", "sessions", "--message-type", "LITE")
	for _, name := range []string{"a", "b", "c", "d"} {
		_, err := s.try("hello\n", "produce", "--topic", "sessions", "--lite-topic", name)
		s.must(err)
	}
	return func() { s.raftmq("topic", "delete", "sessions", "--yes") }
}
