package server

// This file joins package server of nats-server, and exports what the adapter needs of the file store.

// FileStore is the storage of one stream.
type FileStore = fileStore

// OpenFileStore creates or recovers a store.
func OpenFileStore(files FileStoreConfig, stream StreamConfig) (*FileStore, error) {
	return newFileStore(files, stream)
}

// RunTimers does the work of the store's two timers: it syncs and compacts the blocks, and writes index.db.
func (fs *fileStore) RunTimers() error {
	fs.syncBlocks()
	if err := fs.WriteError(); err != nil {
		return err
	}
	return fs.writeFullState()
}

// WriteError returns the error after which the store refuses every write until a restart, or nil.
func (fs *fileStore) WriteError() error {
	fs.mu.RLock()
	defer fs.mu.RUnlock()
	return fs.werr
}

// Payload returns the body of the message.
func (sm *StoreMsg) Payload() []byte { return sm.msg }
