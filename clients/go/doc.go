// Package rukun is the client for Rukun, a distributed service for locks, queues and caches.
//
// Connect returns a Client, which is safe for concurrent use. A program usually needs only one:
//
//	client, err := rukun.Connect(ctx)
//	if err != nil {
//		return err
//	}
//	defer client.Close()
//
//	err = client.WithLock(ctx, "orders/42", func(ctx context.Context, lock *rukun.Lock) error {
//		return saveOrder(ctx, lock.Fence()) // ctx is cancelled if the lock is lost
//	})
//
// Client.Election, Client.Queue, Client.NewWorker, Client.Schedule, Client.Limiter and Client.Cache
// lead to the other features. Client.Call sends any operation of package api. A method that ends
// with a variadic options struct accepts none or one. Package rukuntest starts a node for tests.
//
// The client discovers the cluster from any node, sends each request to the right leader, and
// retries through failovers without applying a write twice. A call ends when its context ends or
// at the client's deadline, whichever comes first.
//
// Message bodies and cache values are a []byte, or any value that encoding/json accepts. See Value.
//
// Failures have the type *Error. Test them with errors.Is against a Code, such as ErrLockHeld.
package rukun
