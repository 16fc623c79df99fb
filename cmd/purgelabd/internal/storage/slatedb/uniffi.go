package slatedb

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/ebitengine/purego"
)

// This file implements UniFFI's calling convention. A callee takes ownership of
// every buffer and handle that it is passed, and a caller must free every
// buffer, handle and future that it is returned.

// owned counts the native library's objects and futures that have not been freed.
var owned atomic.Int64

var functions sync.Map // symbol name → Go function

func symbol[F any](name string) F {
	if f, ok := functions.Load(name); ok {
		return f.(F)
	}
	var f F
	purego.RegisterLibFunc(&f, library.handle, name)
	functions.Store(name, f)
	return f
}

// exported looks up the named SlateDB constructor or method in the native library, and returns it
// as a Go function of type F.
func exported[F any](name string) F { return symbol[F]("uniffi_slatedb_uniffi_fn_" + name) }

// builtin looks up a support function of UniFFI, the generator of SlateDB's C interface, and
// returns it as a Go function of type F.
func builtin[F any](name string) F { return symbol[F]("ffi_slatedb_uniffi_" + name) }

// buffer is a RustBuffer. Its address is not a Go pointer, because Rust gives
// an empty vector the address 1, which the Go runtime rejects.
type buffer struct {
	Capacity, Length uint64
	Address          uintptr
}

// lower copies b into a buffer that the native library allocates, so that it can be passed to Rust.
func lower(b []byte) buffer {
	buf := builtin[func(uint64, *status) buffer]("rustbuffer_alloc")(uint64(len(b)), new(status))
	copy(buf.view(), b)
	return buf
}

// lift copies the contents of a buffer and frees it.
func (b buffer) lift() []byte {
	contents := bytes.Clone(b.view())
	builtin[func(buffer, *status)]("rustbuffer_free")(b, new(status))
	return contents
}

func (b buffer) view() []byte {
	if b.Length == 0 {
		return nil
	}
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&b.Address)), b.Length)
}

// appendBytes appends b to the slice "to" as the native library expects a byte string: a 32-bit
// length, then the bytes.
func appendBytes(to, b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(to, uint32(len(b))), b...)
}

// decoder reads values that the native library has serialized in UniFFI's format.
type decoder []byte

func (d *decoder) take(n int) []byte {
	b := (*d)[:n:n]
	*d = (*d)[n:]
	return b
}

func (d *decoder) int() int      { return int(binary.BigEndian.Uint32(d.take(4))) }
func (d *decoder) bool() bool    { return d.take(1)[0] != 0 }
func (d *decoder) bytes() []byte { return d.take(d.int()) }

// status is UniFFI's RustCallStatus, in which a call into the native library reports its error.
type status struct {
	code   int8
	detail buffer
}

func (s *status) err() error {
	const success, declaredError = 0, 1
	switch s.code {
	case success:
		return nil
	case declaredError:
		return decodeError(s.detail.lift())
	default:
		return &Error{Kind: Internal, Message: "panic: " + string(s.detail.lift())}
	}
}

// object is one reference to a Rust object.
type object struct {
	class  string
	handle uint64
}

// own wraps the handle of a Rust object that a native call returned, and counts the object as not
// yet freed. If the call failed with err, own returns that error instead.
func own(class string, handle uint64, err error) (object, error) {
	if err != nil {
		return object{}, err
	}
	owned.Add(1)
	return object{class, handle}, nil
}

// ref returns a new reference to the Rust object, to be passed to one call of the native library.
func (o object) ref() uint64 {
	return exported[func(uint64, *status) uint64]("clone_"+o.class)(o.handle, new(status))
}

func (o object) free() {
	exported[func(uint64, *status)]("free_"+o.class)(o.handle, new(status))
	owned.Add(-1)
}

// method returns the name of the symbol under which the SlateDB library exports a method of this
// Rust object.
func (o object) method(name string) string { return "method_" + o.class + "_" + name }

// construct creates a Rust object of the given class, by calling the named constructor of the
// native library with one serialized argument.
func construct(class, name string, argument []byte) (object, error) {
	var s status
	handle := exported[func(buffer, *status) uint64]("constructor_"+class+"_"+name)(lower(argument), &s)
	return own(class, handle, s.err())
}

// call calls the named method of the Rust object with one serialized argument. The method must
// return no value.
func (o object) call(name string, a []byte) error {
	var s status
	exported[func(uint64, buffer, *status)](o.method(name))(o.ref(), lower(a), &s)
	return s.err()
}

// call2 calls the named method of the Rust object with two serialized arguments. The method must
// return no value.
func (o object) call2(name string, a, b []byte) error {
	var s status
	exported[func(uint64, buffer, buffer, *status)](o.method(name))(o.ref(), lower(a), lower(b), &s)
	return s.err()
}

// future is the handle of an asynchronous call into the native library.
type future uint64

// start begins an asynchronous method without arguments.
func (o object) start(name string) future {
	return exported[func(uint64) future](o.method(name))(o.ref())
}

// startWith calls the named async method of this Rust object with one serialized argument, and
// returns its future.
func (o object) startWith(name string, argument []byte) future {
	return exported[func(uint64, buffer) future](o.method(name))(o.ref(), lower(argument))
}

func (f future) object(ctx context.Context, class string) (object, error) {
	handle, err := await[uint64](ctx, f, "u64")
	return own(class, handle, err)
}

func (f future) decoder(ctx context.Context) (decoder, error) {
	buf, err := await[buffer](ctx, f, "rust_buffer")
	if err != nil {
		return nil, err
	}
	return buf.lift(), nil
}

func (f future) done(ctx context.Context) error {
	_, err := await[uint64](ctx, f, "void")
	return err
}

var (
	waiters    sync.Map // waiter ID → chan int8
	lastWaiter atomic.Uint64
)

// wake is the callback with which the native library signals a future's progress. It runs on a
// thread of that library, and must not block.
func wake(id uint64, poll int8) {
	if c, ok := waiters.Load(id); ok {
		select {
		case c.(chan int8) <- poll:
		default: // the waiter has given up
		}
	}
}

// await polls a future until it is ready or ctx ends, and frees it. Freeing
// an unfinished future cancels it, but does not undo its effects.
func await[T any](ctx context.Context, f future, result string) (T, error) {
	const ready = 0
	owned.Add(1)
	id, polled := lastWaiter.Add(1), make(chan int8, 1)
	waiters.Store(id, polled)
	defer func() {
		waiters.Delete(id)
		builtin[func(future)]("rust_future_free_" + result)(f)
		owned.Add(-1)
	}()
	for ctx.Err() == nil {
		builtin[func(future, uintptr, uint64)]("rust_future_poll_"+result)(f, library.wake, id)
		select {
		case poll := <-polled:
			if poll == ready {
				var s status
				value := builtin[func(future, *status) T]("rust_future_complete_"+result)(f, &s)
				return value, s.err()
			}
		case <-ctx.Done():
		}
	}
	var zero T
	return zero, ctx.Err()
}
