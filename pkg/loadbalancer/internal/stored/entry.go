package stored

// Entry is one optional value in the load-balancer-settings annotation. The zero Entry is absent, which is not the same
// as present with an empty value. Values are not validated, so a value that only a later release knows is written back
// unchanged.
type Entry[T ~string] struct {
	value   T
	present bool
}

// Value returns the entry's value, or "" if the entry is absent.
func (e Entry[T]) Value() T { return e.value }

// HasValue reports whether the entry is neither absent nor empty.
func (e Entry[T]) HasValue() bool { return e.value != "" }

// Is reports whether the entry's value equals value.
func (e Entry[T]) Is(value T) bool { return e.value == value }

// Set stores the value and makes the entry present, even if the value is empty.
func (e *Entry[T]) Set(value T) { *e = Entry[T]{value: value, present: true} }

// Remove makes the entry absent.
func (e *Entry[T]) Remove() { *e = Entry[T]{} }

// untypedEntry is an Entry of any type, for the parser and the encoder.
type untypedEntry interface {
	text() (text string, present bool)
	setText(text string)
}

func (e *Entry[T]) text() (text string, present bool) { return string(e.value), e.present }

func (e *Entry[T]) setText(text string) { e.Set(T(text)) }
