package replica

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/drover-lb/drover/internal/host/atomicfile"
)

const (
	changePrefix = "change-" // followed by the version, "-" and the first bytes of the ID
	ackedName    = "acknowledged"
	lockName     = "lock"
	roomName     = "room" // written and removed to check for free space
	minRoom      = 4096   // minimum size of that file in bytes
	badInfix     = ".bad-"

	// maxBad limits how many damaged files are kept. The oldest one is removed first.
	maxBad = 8
)

var (
	// ErrDamaged means that every stored change was damaged, so the specification is unknown.
	ErrDamaged = errors.New("every stored specification is damaged")

	// ErrStorage means that a change could not be stored. The previous one remains in force.
	ErrStorage = errors.New("not stored")

	// ErrLeftOver accompanies ErrStorage if the change may come into force after a restart.
	ErrLeftOver = errors.New("its file cannot be removed")
)

// disk is a directory of small files.
type disk interface {
	list() ([]string, error)
	read(name string, limit int) ([]byte, error) // at most limit+1 bytes
	write(name string, b []byte) error           // atomic and durable
	remove(name string) error
	rename(from, to string) error
	sync() error // removals and renames
	path(name string) string
}

// Store keeps a log on disk. Reads never wait for the disk.
type Store struct {
	disk    disk
	lock    *os.File
	archive *Store // nil in an archive
	log     atomic.Pointer[Log]

	lost    atomic.Bool           // every change was damaged and no new one has been received
	lastErr atomic.Pointer[error] // error of the last write; nil: it succeeded

	writing atomic.Pointer[time.Time] // since when mu is held; nil if it is not

	// These do not change after Open.
	damaged []error
	skipped []string // could not be read, and are not modified

	mu         sync.Mutex // held while writing; guards everything below
	leftovers  []string   // written by a failed update, and not yet removed
	failedSize int        // size of the change that could not be written, 0 after a successful write
	acked      Version    // on disk
}

// Open reads the log in dir. The directory is created if it does not exist, and can be used by only one process at a time. Damaged or unreadable files
// do not cause an error, see [Store.Damaged], nor does a disk that is not writable, see [Store.Recheck], because a director can serve without
// them. Files from a later version of this program do.
func Open(dir string) (*Store, error) {
	trouble := os.MkdirAll(dir, 0o700)
	lock, err := lockDir(dir)
	if errors.Is(err, errInUse) {
		return nil, err
	}
	trouble = errors.Join(trouble, err)
	s, err := open(dirDisk(dir))
	if err == nil {
		s.archive, err = open(dirDisk(filepath.Join(dir, archiveDir)))
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	s.lock, s.damaged = lock, append(s.damaged, s.archive.damaged...)
	if trouble != nil {
		s.lastErr.Store(&trouble)
	}
	return s, nil
}

var errInUse = errors.New("in use by another process")

// lockDir locks a directory for this process. If the lock file cannot be written, it locks whatever can be opened, and returns the reason as an error.
func lockDir(dir string) (lock *os.File, err error) {
	path := filepath.Join(dir, lockName)
	lock, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_CLOEXEC, 0o600)
	for _, other := range []string{path, dir} {
		if lock == nil {
			lock, _ = os.Open(other)
		}
	}
	if lock == nil {
		return nil, err
	}
	if flockErr := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(flockErr, syscall.EWOULDBLOCK) {
		lock.Close()
		return nil, fmt.Errorf("directory %q of the specification is %w", dir, errInUse)
	}
	return lock, err
}

// Close releases the directory for other processes.
func (s *Store) Close() error {
	if s.lock == nil {
		return nil
	}
	return s.lock.Close()
}

func open(d disk) (*Store, error) {
	s := &Store{disk: d}
	bad := false // some changes are damaged or unreadable
	names, err := d.list()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		bad = true
		s.ignore("", err)
	}
	var log Log
	var items []item
	for _, name := range names {
		switch {
		case strings.Contains(name, badInfix):
			bad = bad || strings.HasPrefix(name, changePrefix)
		case strings.HasPrefix(name, "."+changePrefix), strings.HasPrefix(name, "."+ackedName), name == roomName, strings.HasPrefix(name, "."+roomName):
			_ = d.remove(name) // left by a write that a crash interrupted
		case name == ackedName:
			v, err := readAcked(d)
			if err != nil {
				if err := s.setAside(name, err); err != nil {
					return nil, err
				}
			}
			s.acked = v
			log = log.Acknowledge(v)
		case strings.HasPrefix(name, changePrefix):
			e, err := readChange(d, name)
			if err != nil {
				if err := s.setAside(name, err); err != nil {
					return nil, err
				}
				bad = true
				continue
			}
			items = append(items, item{e.Ref(), e})
		}
	}
	log = log.with(items...)
	for _, name := range names {
		if strings.HasPrefix(name, changePrefix) && !strings.Contains(name, badInfix) && !slices.Contains(s.skipped, name) && !slices.ContainsFunc(log.items, func(it item) bool { return changeName(it.ref) == name }) {
			_ = d.remove(name) // superseded; an error is ignored
		}
	}
	s.lost.Store(bad && log.Len() == 0)
	s.log.Store(&log)
	return s, nil
}

// errUnread means that a file could not be read; its content may be valid.
var errUnread = errors.New("failed to read")

func readChange(d disk, name string) (Entry, error) {
	var e Entry
	b, err := d.read(name, MaxEntry)
	if err != nil {
		return e, fmt.Errorf("%w: %w", errUnread, err)
	}
	if err := e.UnmarshalBinary(b); err != nil {
		return e, err
	}
	if want := changeName(e.Ref()); want != name {
		return e, fmt.Errorf("its content belongs to %q", want)
	}
	return e, nil
}

func changeName(r Ref) string { return fmt.Sprintf("%s%v-%x", changePrefix, r.Version, r.ID[:4]) }

const ackedFormat = "drover acknowledged 1 "

func readAcked(d disk) (Version, error) {
	b, err := d.read(ackedName, 128)
	if err != nil {
		return Version{}, fmt.Errorf("%w: %w", errUnread, err)
	}
	text, ok := strings.CutPrefix(string(b), ackedFormat)
	version, _, _ := strings.Cut(text, " ")
	v, err := ParseVersion(version)
	if !ok || err != nil || string(ackedBytes(v)) != string(b) {
		return Version{}, errors.New("the data is not an acknowledged version")
	}
	return v, nil
}

func ackedBytes(v Version) []byte {
	head := ackedFormat + v.String() + " "
	return fmt.Appendf(nil, "%s%08x\n", head, crc32.Checksum([]byte(head), castagnoli))
}

// ignore ignores a file that may be valid, and records the reason.
func (s *Store) ignore(name string, why error) {
	s.skipped = append(s.skipped, name)
	s.damaged = append(s.damaged, fmt.Errorf("stored specification %q is ignored: %w", s.disk.path(name), why))
}

// setAside renames a damaged file and records the reason. A file that may be valid is not renamed. It returns an error if the file is from a later version.
func (s *Store) setAside(name string, why error) error {
	if errors.Is(why, errFormat) {
		return fmt.Errorf("stored specification %q: %w", s.disk.path(name), why)
	}
	if errors.Is(why, errUnread) {
		s.ignore(name, why)
		return nil
	}
	names, err := s.disk.list()
	if err != nil {
		s.ignore(name, why)
		return nil
	}
	var numbers []int
	old := make(map[int]string)
	for _, other := range names {
		if _, text, ok := strings.Cut(other, badInfix); ok {
			if n, err := strconv.Atoi(text); err == nil && n > 0 {
				numbers = append(numbers, n)
				old[n] = other
			}
		}
	}
	slices.Sort(numbers)
	for len(numbers) >= maxBad {
		if err := s.disk.remove(old[numbers[0]]); err != nil {
			break // one more is harmless
		}
		numbers = numbers[1:]
	}
	next := 1
	if len(numbers) > 0 {
		next = numbers[len(numbers)-1] + 1
	}
	aside := name + badInfix + strconv.Itoa(next)
	if err := s.disk.rename(name, aside); err != nil {
		s.ignore(name, fmt.Errorf("it is damaged (%w), and cannot be renamed: %w", why, err))
		return nil
	}
	s.damaged = append(s.damaged, fmt.Errorf("stored specification %q is damaged, it is kept as %q: %w", s.disk.path(name), aside, why))
	return nil
}

// Log returns the stored log.
func (s *Store) Log() Log { return *s.log.Load() }

// Damaged returns an error for each damaged file that Open found, for logs and status output.
func (s *Store) Damaged() []error {
	return slices.Clone(s.damaged)
}

// Lost returns an error that wraps ErrDamaged if every stored change was damaged and no new one has been received.
func (s *Store) Lost() error {
	if !s.lost.Load() {
		return nil
	}
	files := []string{fmt.Sprintf("%q", s.disk.path("*"+badInfix+"*"))}
	for _, name := range s.skipped {
		files = append(files, fmt.Sprintf("%q", s.disk.path(name)))
	}
	return fmt.Errorf("%w: wait until another director sends it, or, to start with an empty one, stop this director and remove %s",
		ErrDamaged, strings.Join(files, " "))
}

// Update replaces the log by the result of change, on disk first. Updates are serialized. If
// change fails, or the error wraps ErrStorage, nothing has changed. If the disk cannot even remove
// a file that it failed to store, no other change is stored until it can, and the failed one may reappear after a restart. An acknowledged version that
// cannot be stored does not cause an error: it is in the log, and the next update tries again.
func (s *Store) Update(change func(Log) (Log, error)) error {
	defer s.beginWrite()()
	old := *s.log.Load()
	log, err := change(old)
	if err != nil {
		return err
	}
	had := make(map[Ref]bool, len(old.items))
	for _, it := range old.items {
		had[it.ref] = true
	}
	var fresh []item
	for _, it := range log.items {
		if !had[it.ref] {
			fresh = append(fresh, it)
		}
		delete(had, it.ref)
	}
	if len(fresh) > 0 {
		if err := s.removeLeftovers(); err != nil {
			return err
		}
	}
	for i, it := range fresh {
		b, err := it.entry.MarshalBinary()
		if err == nil {
			err = s.disk.write(changeName(it.ref), b)
		}
		if err != nil {
			// The file may exist nevertheless, for instance if its directory could not be synced.
			// No other change with the same version may be ordered while it exists.
			for _, it := range fresh[:i+1] {
				s.leftovers = append(s.leftovers, changeName(it.ref))
			}
			left := s.removeLeftovers() != nil
			s.lastErr.Store(&err)
			s.failedSize = len(b)
			if left {
				return fmt.Errorf("version %v is %w, and %w: %w", it.ref.Version, ErrStorage, ErrLeftOver, err)
			}
			return fmt.Errorf("version %v is %w: %w", it.ref.Version, ErrStorage, err)
		}
	}
	if len(fresh) > 0 {
		s.lastErr.Store(nil)
		s.failedSize = 0
	}
	s.storeAcked(log.acked)
	s.log.Store(&log)
	if len(log.items) > 0 {
		s.lost.Store(false)
	}
	for r := range had {
		_ = s.disk.remove(changeName(r)) // if this fails, the next start removes it
	}
	return nil
}

// beginWrite locks mu, and returns the function that unlocks it.
func (s *Store) beginWrite() (end func()) {
	s.mu.Lock()
	s.writing.Store(new(time.Now()))
	return func() {
		s.writing.Store(nil)
		s.mu.Unlock()
	}
}

func (s *Store) storeAcked(v Version) {
	if v == s.acked {
		return
	}
	if err := s.disk.write(ackedName, ackedBytes(v)); err != nil {
		s.lastErr.Store(&err)
		return
	}
	s.acked = v
}

// Recheck returns an error if the disk does not accept changes. After a failed write, it tries to write as
// much as that write or the newest change needed, and at least minRoom, to detect when space is available again.
func (s *Store) Recheck() error {
	if s.lastErr.Load() == nil {
		return nil
	}
	defer s.beginWrite()()
	log := s.log.Load()
	size := max(minRoom, s.failedSize)
	if head, ok := log.Head(); ok {
		size = max(size, len(head.Content))
	}
	err := s.removeLeftovers()
	if err == nil {
		err = s.disk.write(roomName, make([]byte, size))
		_ = s.disk.remove(roomName)
	}
	if err != nil {
		s.lastErr.Store(&err)
		return err
	}
	s.lastErr.Store(nil)
	s.storeAcked(log.acked)
	if t := s.lastErr.Load(); t != nil {
		return *t
	}
	return nil
}

func (s *Store) removeLeftovers() error {
	if len(s.leftovers) == 0 {
		return nil
	}
	for _, name := range s.leftovers {
		if err := s.disk.remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: cannot remove a change that failed earlier: %w", ErrStorage, err)
		}
	}
	if err := s.disk.sync(); err != nil {
		return fmt.Errorf("%w: cannot remove a change that failed earlier: %w", ErrStorage, err)
	}
	s.leftovers = nil
	return nil
}

// dirDisk is a directory on disk.
type dirDisk string

var _ disk = dirDisk("")

func (d dirDisk) path(name string) string { return filepath.Join(string(d), name) }

func (d dirDisk) list() ([]string, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (d dirDisk) read(name string, limit int) ([]byte, error) {
	// O_NONBLOCK: a named pipe must not keep a director from starting.
	f, err := os.OpenFile(d.path(name), os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	st, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !st.Mode().IsRegular():
		return nil, fmt.Errorf("%q is not a regular file", d.path(name))
	case st.Mode().Perm()&0o077 != 0:
		_ = f.Chmod(0o600) // a restored file may have another owner
	}
	return io.ReadAll(io.LimitReader(f, int64(limit)+1))
}

// write replaces a file atomically. Its errors do not contain the name of the temporary file, which varies, so that the same
// problem always has the same message.
func (d dirDisk) write(name string, b []byte) error {
	err := d.replace(name, b)
	if err == nil {
		return nil
	}
	var path *fs.PathError
	var link *os.LinkError
	switch {
	case errors.As(err, &path):
		err = path.Err
	case errors.As(err, &link):
		err = link.Err
	}
	return fmt.Errorf("failed to write %q: %w", d.path(name), err)
}

func (d dirDisk) replace(name string, b []byte) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	return atomicfile.Replace(d.path(name), b)
}

func (d dirDisk) remove(name string) error { return os.Remove(d.path(name)) }

func (d dirDisk) rename(from, to string) error {
	if err := os.Rename(d.path(from), d.path(to)); err != nil {
		return err
	}
	return d.sync()
}

func (d dirDisk) sync() error { return atomicfile.SyncDir(string(d)) }

// ReadHead returns the newest change in dir. It changes nothing, so another process may be using the directory.
func ReadHead(dir string) (head Entry, err error) {
	d := dirDisk(dir)
	names, err := d.list()
	if err != nil {
		return head, err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, changePrefix) || strings.Contains(name, badInfix) {
			continue
		}
		if e, err := readChange(d, name); err == nil && head.Version.Less(e.Version) {
			head = e
		}
	}
	if head.Version.IsZero() {
		return head, fmt.Errorf("directory %q has no specification", dir)
	}
	return head, nil
}
