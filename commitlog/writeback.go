package commitlog

// A flush that finds half a second of a busy log in the page cache occupies the disk for as long as it takes to write
// all that, and the syncs of the Raft log, which producers wait for, queue up behind it. So the log hands each piece to
// the disk as soon as it is complete. This makes nothing durable: that remains the flush's job.

// writebackPiece is the size and the alignment of a piece. A sync of the Raft log may have to wait for one piece.
const writebackPiece = 512 << 10

// pieceOf is where the piece of an offset begins.
func pieceOf(off int64) int64 { return off - off%writebackPiece }

// writebackLoop follows the writer piece by piece. Close waits for it to end.
func (l *Log) writebackLoop() {
	var from int64
	for {
		select {
		case <-l.stop:
			return
		case <-l.pieceDone:
		}
		to := pieceOf(l.MaxOffset())
		l.log.StartWriteback(from, to)
		from = to
		l.giveBack(to)
	}
}
