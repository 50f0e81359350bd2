/* Where the sender of transfer.h keeps what it has sent: on the heap, or for a standby in a file if there is room. */
#define _GNU_SOURCE
#include "mirror.h"
#include "transfer.h"
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum { slab_bytes = 1 << 20, smallest_class = 4, class_count = 64 };

static int file = -1;
static off_t file_bytes;
static char *slab;
static size_t slab_left;
/* The free blocks of 2^n bytes. Each begins with the address of the next. */
static void *free_blocks[class_count];

void keep_memory_in(int folder) {
  file = openat(folder, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
}

/* The blocks are allocated first, because a write to a mapped hole on a full disk would kill the program. */
static void *map_more(size_t bytes) {
  bool fits = !why_no_space((int64_t)bytes + space_check_bytes) && posix_fallocate(file, file_bytes, (off_t)bytes) == 0;
  void *memory = fits ? mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, file_bytes)
                      : mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) fail_system("cannot extend the index of the volumes");
  if (fits) file_bytes += (off_t)bytes;
  return memory;
}

static unsigned class_of(size_t bytes) {
  unsigned class = smallest_class;
  while (((size_t)1 << class) < bytes) class ++;
  return class;
}

void *take_memory(size_t bytes) {
  if (file < 0) {
    void *memory = calloc(1, bytes ? bytes : 1);
    if (!memory) fail_system("out of memory");
    return memory;
  }
  unsigned class = class_of(bytes);
  size_t size = (size_t)1 << class;
  void **block = free_blocks[class];
  if (block) {
    free_blocks[class] = *block;
    return memset(block, 0, bytes);
  }
  if (size > slab_bytes / 8) return map_more(size);
  if (size > slab_left) slab = map_more(slab_left = slab_bytes);
  return slab + (slab_left -= size);
}

void return_memory(void *memory, size_t bytes) {
  if (file < 0 || !memory) return free(memory);
  *(void **)memory = free_blocks[class_of(bytes)];
  free_blocks[class_of(bytes)] = memory;
}

static struct hashed **bucket_of(const struct table *table, uint64_t hash) {
  return &table->buckets[hash & (table->size - 1)];
}

struct hashed *table_first(const struct table *table, uint64_t hash) {
  return table->size ? *bucket_of(table, hash) : NULL;
}

void table_add(struct table *table, struct hashed *member) {
  if (table->count == table->size) {
    struct table larger = {.size = table->size ? 2 * table->size : 64};
    larger.buckets = take_memory(larger.size * sizeof *larger.buckets);
    for (size_t at = 0; at < table->size; at++)
      for (struct hashed *next, *each = table->buckets[at]; each; each = next) {
        next = each->next;
        table_add(&larger, each);
      }
    return_memory(table->buckets, table->size * sizeof *table->buckets);
    *table = larger;
  }
  member->next = *bucket_of(table, member->hash);
  *bucket_of(table, member->hash) = member;
  table->count++;
}

void table_remove(struct table *table, struct hashed *member) {
  struct hashed **link = bucket_of(table, member->hash);
  while (*link != member) link = &(*link)->next;
  *link = member->next;
  table->count--;
}
