package inflight

// streamOffsets forgets no offset.
type streamOffsets map[Key]int64

func (o streamOffsets) Horizon() int64 { return 0 }

func (o streamOffsets) StreamOffset(of Subscription, stream int64) (int64, bool) {
	offset, ok := o[StreamKey(of, stream)]
	return offset, ok
}

func (o streamOffsets) SetStreamOffset(of Subscription, stream, offset int64) {
	o[StreamKey(of, stream)] = offset
}
