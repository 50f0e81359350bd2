/* A read-only FUSE server for one view. The kernel's <linux/fuse.h> and fuse(4) describe the protocol. */
#define _GNU_SOURCE
#include "view.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
  /* restic reads two files at once, while it lists directories. */
  server_threads = 4,
  request_bytes = 16 << 10,
  reply_pages = 128,
  /* Nothing in a view ever changes. */
  valid_seconds = 365 * 86400,
  /* These threads read for restic, so they use its priorities: nice 10, and the lowest best-effort I/O priority. */
  server_niceness = 10,
  server_io_priority = 2 << 13 | 7,
  io_priority_of_thread = 1,
};

atomic_bool is_outdated;
static size_t reply_bytes;

/* The functions that answer a request write to `out`, and return its length or a negative errno. */
struct request {
  const struct view *view;
  struct inode *inode;
  const void *in;
  void *out;
};

static struct fuse_attr attributes_of(const struct view *view, const struct inode *inode) {
  const struct stat *status = &inode->status;
  bool is_reusable = inode->is_settled || S_ISDIR(status->st_mode);
  return (struct fuse_attr){
      .ino = status->st_ino ^ (uint64_t)status->st_dev << 40 ^ (is_reusable ? view->epoch : view->nonce),
      .size = status->st_size,
      .blocks = status->st_blocks,
      .atime = status->st_atim.tv_sec,
      .atimensec = status->st_atim.tv_nsec,
      .mtime = status->st_mtim.tv_sec,
      .mtimensec = status->st_mtim.tv_nsec,
      .ctime = status->st_ctim.tv_sec,
      .ctimensec = status->st_ctim.tv_nsec,
      .mode = status->st_mode,
      .nlink = status->st_nlink,
      .uid = status->st_uid,
      .gid = status->st_gid,
      .rdev = status->st_rdev,
      .blksize = status->st_blksize,
  };
}

static struct fuse_entry_out entry_of(const struct view *view, const struct inode *inode) {
  return (struct fuse_entry_out){.nodeid = (uintptr_t)inode,
                                 .entry_valid = valid_seconds,
                                 .attr_valid = valid_seconds,
                                 .attr = attributes_of(view, inode)};
}

#define REPLY(request, type, ...) (*(type *)(request)->out = (type)__VA_ARGS__, (ssize_t)sizeof(type))

static ssize_t look_up(const struct request *request) {
  for (size_t low = 0, high = request->inode->name_count; low < high;) {
    size_t middle = (low + high) / 2;
    const struct name *name = request->inode->sorted[middle];
    int order = strcmp(request->in, name->text);
    if (order == 0) {
      *(struct fuse_entry_out *)request->out = entry_of(request->view, name->inode);
      return sizeof(struct fuse_entry_out);
    }
    if (order < 0) high = middle;
    else low = middle + 1;
  }
  return -ENOENT;
}

static ssize_t list_folder(const struct request *request) {
  const struct fuse_read_in *in = request->in;
  size_t length = 0;
  for (size_t index = in->offset; index < request->inode->name_count; index++) {
    const struct name *name = request->inode->sorted[index];
    size_t name_bytes = strlen(name->text), bytes = FUSE_DIRENT_ALIGN(FUSE_NAME_OFFSET_DIRENTPLUS + name_bytes);
    if (length + bytes > MIN(in->size, reply_bytes)) break;
    struct fuse_direntplus *entry = memset((char *)request->out + length, 0, bytes);
    entry->entry_out = entry_of(request->view, name->inode);
    entry->dirent.ino = entry->entry_out.attr.ino;
    entry->dirent.off = index + 1;
    entry->dirent.namelen = name_bytes;
    entry->dirent.type = IFTODT(name->inode->status.st_mode);
    memcpy((char *)entry + FUSE_NAME_OFFSET_DIRENTPLUS, name->text, name_bytes);
    length += bytes;
  }
  return length;
}

/* Lists the keys if `wanted` is NULL. */
static ssize_t read_xattrs(const struct request *request, const char *wanted) {
  /*
   * After ENOSYS the kernel stops asking, which saves a request per file. The root is exempt, because tar reads it
   * first and would complain.
   */
  if (!request->view->has_xattrs && request->inode != request->view->root) return -ENOSYS;
  char *end = request->out;
  bool is_found = !wanted;
  for (size_t at = 0; at < request->inode->xattr_bytes;) {
    const char *key = request->inode->xattrs + at;
    size_t key_bytes = strlen(key) + 1;
    uint32_t value_bytes;
    memcpy(&value_bytes, key + key_bytes, sizeof value_bytes);
    at += key_bytes + sizeof value_bytes + value_bytes;
    if (!wanted) end = mempcpy(end, key, key_bytes);
    else if (strcmp(key, wanted) == 0) {
      end = mempcpy(end, key + key_bytes + sizeof value_bytes, value_bytes);
      is_found = true;
    }
  }
  if (!is_found) return -ENODATA;
  ssize_t length = end - (char *)request->out, room = ((const struct fuse_getxattr_in *)request->in)->size;
  if (room == 0) return REPLY(request, struct fuse_getxattr_out, {.size = length});
  return length > room ? -ERANGE : length;
}

static ssize_t refuse_read(void) {
  is_outdated = true;
  return -EIO;
}

static ssize_t open_file(const struct request *request) {
  struct inode *inode = request->inode;
  int file = inode->has_copy ? open_copy(inode, O_RDONLY) : open_source(request->view, inode, O_RDONLY | O_NOATIME);
  if (file < 0) return errno == ESTALE || errno == ENOENT ? refuse_read() : -errno;
  /* Direct I/O, because the underlying file's pages are already cached. */
  return REPLY(request, struct fuse_open_out, {.fh = file, .open_flags = FOPEN_DIRECT_IO});
}

static ssize_t read_file(const struct request *request) {
  const struct fuse_read_in *in = request->in;
  const struct stat *recorded = &request->inode->status;
  if (in->offset >= (uint64_t)recorded->st_size) return 0;
  ssize_t length = pread(in->fh, request->out, MIN(in->size, reply_bytes), in->offset);
  if (length < 0) return -errno;
  if (request->inode->has_copy) return length;
  /*
   * Check after the read, and wait for writes in progress, because truncation updates the ctime only when it finishes.
   */
  struct stat status;
  if (!await_writes(in->fh) || fstat(in->fh, &status) < 0) return -errno;
  bool is_unchanged = ctime_ns(&status) == ctime_ns(recorded) && status.st_size == recorded->st_size;
  return is_unchanged && !has_clock_jumped() ? length : refuse_read();
}

static ssize_t answer(uint32_t opcode, const struct request *request) {
  const struct inode *inode = request->inode;
  if (opcode == FUSE_INIT)
    return REPLY(request, struct fuse_init_out,
                 {.major = FUSE_KERNEL_VERSION,
                  .minor = FUSE_KERNEL_MINOR_VERSION,
                  .flags = FUSE_DO_READDIRPLUS | FUSE_MAX_PAGES | FUSE_PARALLEL_DIROPS,
                  .max_write = 4096,
                  .max_pages = reply_pages});
  if (opcode == FUSE_STATFS)
    return REPLY(request, struct fuse_statfs_out, {.st = {.bsize = 4096, .namelen = NAME_MAX}});
  if (!inode) return -EBUSY;
  switch (opcode) {
    case FUSE_LOOKUP:
      return look_up(request);
    case FUSE_GETATTR:
      return REPLY(request, struct fuse_attr_out,
                   {.attr_valid = valid_seconds, .attr = attributes_of(request->view, inode)});
    case FUSE_READLINK:
      return stpcpy(request->out, inode->target) - (char *)request->out;
    case FUSE_LISTXATTR:
      return read_xattrs(request, NULL);
    case FUSE_GETXATTR:
      return read_xattrs(request, (const char *)request->in + sizeof(struct fuse_getxattr_in));
    case FUSE_OPENDIR:
      return REPLY(request, struct fuse_open_out, {0});
    case FUSE_READDIRPLUS:
      return list_folder(request);
    case FUSE_RELEASEDIR:
      return 0;
    case FUSE_OPEN:
      return open_file(request);
    case FUSE_READ:
      return read_file(request);
    case FUSE_RELEASE:
      close(((const struct fuse_release_in *)request->in)->fh);
      return 0;
    default:
      return -ENOSYS;
  }
}

static void *serve(void *argument) {
  const struct view *view = argument;
  setpriority(PRIO_PROCESS, 0, server_niceness);
  syscall(SYS_ioprio_set, io_priority_of_thread, 0, server_io_priority);
  struct fuse_in_header *header = allocate(request_bytes);
  struct request request = {.view = view, .in = header + 1, .out = allocate(reply_bytes)};
  for (;;) {
    if (read(view->fuse, header, request_bytes) < 0) {
      /* ENOENT: the request was withdrawn. Any other error means that the view has been unmounted. */
      if (errno == EINTR || errno == ENOENT) continue;
      return NULL;
    }
    if (header->opcode == FUSE_FORGET || header->opcode == FUSE_BATCH_FORGET) continue;
    request.inode = header->nodeid == FUSE_ROOT_ID ? view->root : (struct inode *)(uintptr_t)header->nodeid;
    ssize_t result = header->opcode == FUSE_INTERRUPT ? -ENOSYS : answer(header->opcode, &request);
    size_t length = MAX(result, 0);
    struct fuse_out_header reply = {.len = sizeof reply + length, .error = MIN(result, 0), .unique = header->unique};
    if (writev(view->fuse, (struct iovec[]){{&reply, sizeof reply}, {request.out, length}}, 2) < 0 && errno != ENOENT)
      fail_system("cannot answer a reader of \"%s\"", view->path);
  }
}

void serve_view(struct view *view) {
  char options[96];
  if (reply_bytes == 0) reply_bytes = reply_pages * sysconf(_SC_PAGESIZE);
  view->fuse = open("/dev/fuse", O_RDWR);
  /* Without `allow_other`, only this user can enter. */
  snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=%u,group_id=%u", view->fuse, getuid(), getgid());
  int flags = MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOATIME;
  if (view->fuse < 0 || mount("enxame", view->path, "fuse.enxame", flags, options) < 0)
    fail_view("FUSE is not available");
  pthread_t thread;
  for (int count = 0; count < server_threads; count++)
    if ((errno = pthread_create(&thread, NULL, serve, view)) != 0) fail_system("cannot start a thread");
}
