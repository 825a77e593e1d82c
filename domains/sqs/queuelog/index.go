package queuelog

// pageSize is how many consecutive message numbers share an entry of the index.
const pageSize = 8

// messageIndex finds messages by number. A backlog has consecutive numbers, so pages need a third of the memory of a
// map with one entry for each message.
type messageIndex struct {
	pages map[uint64]*[pageSize]*message
	count int
}

func (x *messageIndex) get(number uint64) *message {
	if page := x.pages[number/pageSize]; page != nil {
		return page[number%pageSize]
	}
	return nil
}

// add adds a message whose number is not in the index.
func (x *messageIndex) add(m *message) {
	if x.pages == nil {
		x.pages = map[uint64]*[pageSize]*message{}
	}
	page := x.pages[m.number/pageSize]
	if page == nil {
		page = new([pageSize]*message)
		x.pages[m.number/pageSize] = page
	}
	page[m.number%pageSize] = m
	x.count++
}

func (x *messageIndex) remove(m *message) {
	page := x.pages[m.number/pageSize]
	page[m.number%pageSize] = nil
	if *page == [pageSize]*message{} {
		delete(x.pages, m.number/pageSize)
	}
	x.count--
	if x.count == 0 {
		x.pages = nil // a map does not shrink
	}
}
