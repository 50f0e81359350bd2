#define _GNU_SOURCE
#include "mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

enum {
  page_bytes = 4096,
  /* Both buffers stay in a core's cache between the read and the comparison. */
  buffer_bytes = 128 << 10,
  piece_bytes = 4 << 20,
  /* Clone in ranges of this size, because writers of the source wait while a range is cloned. */
  clone_bytes = 32 << 20,
  /* The frozen pass compares files up to this size, because cloning would first write the source to the disk. */
  compared_bytes_max = 1 << 20,
  reserved_inodes = 1024,
};

static int space_folder;
static int64_t reserved_bytes;
static atomic_llong claimed_bytes;
atomic_bool may_clone;

void reserve_space(int folder, int64_t bytes) {
  space_folder = folder;
  reserved_bytes = bytes;
  struct statfs disk;
  may_clone = fstatfs(folder, &disk) == 0 && (disk.f_type == XFS_SUPER_MAGIC || disk.f_type == BTRFS_SUPER_MAGIC);
}

const char *why_no_space(int64_t bytes) {
  int64_t before = atomic_fetch_add(&claimed_bytes, bytes);
  if (before > 0 && before / space_check_bytes == (before + bytes) / space_check_bytes) return NULL;
  struct statvfs disk;
  if (fstatvfs(space_folder, &disk) < 0) fail_system("cannot read the disk's free space");
  errno = ENOSPC;
  if ((int64_t)(disk.f_bavail * disk.f_frsize) < reserved_bytes + space_check_bytes)
    return "the copy would fill the disk";
  /* btrfs has no limit on inodes, and reports 0. */
  return disk.f_files > 0 && disk.f_favail < reserved_inodes ? "the copy would use up the disk's inodes" : NULL;
}

void claim_space(int64_t bytes) {
  const char *reason = why_no_space(bytes);
  if (reason) fail_system("%s", reason);
}

static bool is_in_memory(int fd) {
  char byte;
  return preadv2(fd, &(struct iovec){&byte, 1}, 1, 0, RWF_NOWAIT) >= 0;
}

bool clone_data(int from, int to) {
  struct stat source, copy;
  if (!may_clone || fstat(from, &source) < 0 || fstat(to, &copy) < 0) return false;
  /*
   * Cloning takes longer the more extents a file has, and writes to a cloned file add extents. So a busy file is cloned
   * once and compared from then on. The frozen pass clones a large file again if its copy is not cached, because
   * comparing would have to wait for the disk.
   */
  bool is_cloned =
      is_frozen ? source.st_size > compared_bytes_max && (copy.st_size == 0 || !is_in_memory(to)) : copy.st_size == 0;
  if (!is_cloned || ftruncate(to, source.st_size) < 0) return false;
  for (off_t at = 0; at < source.st_size; at += clone_bytes) {
    /* The length 0 means the rest of the file. */
    struct file_clone_range range = {from, at, source.st_size - at > clone_bytes ? clone_bytes : 0, at};
    claim_space(page_bytes);
    if (ioctl(to, FICLONERANGE, &range) == 0) continue;
    if (errno == EOPNOTSUPP) may_clone = false;
    return false;
  }
  return true;
}

struct file_job {
  struct crew crew;
  int from, to;
  const char *name;
  /* `old_size` is the size of the copy before this pass. There is nothing to compare beyond it. */
  off_t size, old_size;
  pthread_mutex_t lock;
  /* The start of the next piece, and the end of the run of data that contains it. */
  off_t next, data_end;
};

static off_t seek(const struct file_job *job, int fd, off_t offset, int what) {
  off_t found = lseek(fd, offset, what);
  if (found < 0 && errno != ENXIO) fail_system("cannot read \"%s\"", job->name);
  return found < 0 ? job->size : MIN(found, job->size);
}

static void skip_hole(struct file_job *job) {
  off_t start = job->next, end = seek(job, job->from, start, SEEK_DATA);
  if (end > start && seek(job, job->to, start, SEEK_DATA) < end &&
      fallocate(job->to, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, start, end - start) < 0)
    fail_system("cannot copy a hole of \"%s\"", job->name);
  job->next = end;
  job->data_end = seek(job, job->from, end, SEEK_HOLE);
}

static bool take_piece(struct file_job *job, off_t *start, off_t *end) {
  pthread_mutex_lock(&job->lock);
  if (job->next == job->data_end && job->next < job->size) skip_hole(job);
  *start = job->next;
  *end = job->next = *start + MIN(piece_bytes, job->data_end - *start);
  pthread_mutex_unlock(&job->lock);
  return *start < job->size;
}

static size_t read_at(const struct file_job *job, int fd, char *buffer, size_t length, off_t offset) {
  ssize_t count = pread(fd, buffer, length, offset);
  if (count < 0) fail_system("cannot read \"%s\"", job->name);
  return count;
}

static void write_at(const struct file_job *job, const char *buffer, size_t start, size_t end, off_t offset) {
  while (start < end) {
    claim_space(end - start);
    ssize_t count = pwrite(job->to, buffer + start, end - start, offset + start);
    if (count < 0) fail_system("cannot copy \"%s\"", job->name);
    start += count;
  }
}

static void mirror_piece(const struct file_job *job, off_t offset, off_t end) {
  _Alignas(64) char fresh[buffer_bytes], old[buffer_bytes];
  while (offset < end) {
    size_t length = read_at(job, job->from, fresh, MIN(buffer_bytes, end - offset), offset);
    /* The file has been truncated meanwhile, which the next pass sees. */
    if (length == 0) return;
    size_t known = offset < job->old_size ? read_at(job, job->to, old, length, offset) : 0;
    size_t differs_from = 0;
    for (size_t at = 0; at < known; at += page_bytes) {
      size_t count = MIN(page_bytes, known - at);
      if (memcmp(fresh + at, old + at, count) != 0) continue;
      write_at(job, fresh, differs_from, at, offset);
      differs_from = at + count;
    }
    write_at(job, fresh, differs_from, length, offset);
    offset += length;
  }
}

static void mirror_pieces(void *argument) {
  struct file_job *job = argument;
  for (off_t start, end; take_piece(job, &start, &end);) {
    /* Writes to one file wait for each other, so only comparing gains from more threads. */
    if (MIN(job->size, job->old_size) - end >= piece_bytes) crew_grow(&job->crew);
    mirror_piece(job, start, end);
  }
}

void mirror_data(int from, int to, const char *name) {
  struct stat source, copy;
  if (fstat(from, &source) < 0 || fstat(to, &copy) < 0) fail_system("cannot read \"%s\"", name);
  if (source.st_size != copy.st_size && ftruncate(to, source.st_size) < 0) fail_system("cannot copy \"%s\"", name);
  struct file_job job = {
      .from = from,
      .to = to,
      .name = name,
      .size = source.st_size,
      .old_size = copy.st_size,
      .lock = PTHREAD_MUTEX_INITIALIZER,
  };
  crew_run(&job.crew, mirror_pieces, &job);
}
