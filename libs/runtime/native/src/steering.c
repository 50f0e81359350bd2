#include "steering.h"

#include "cleanup.h"
#include "kernel.h"

#include <errno.h>
#include <linux/bpf.h>
#include <string.h>

enum { SOCKET_DATAGRAMS, SOCKET_LISTENER, SOCKETS };

static int bpf(enum bpf_cmd command, union bpf_attr *attributes) {
  return (int)syscall(SYS_bpf, command, attributes, sizeof *attributes);
}

static int make_socket_map(int datagrams, int listener, struct error *err) {
  union bpf_attr map = {.map_type = BPF_MAP_TYPE_SOCKMAP,
                        .key_size = sizeof(uint32_t),
                        .value_size = sizeof(uint32_t),
                        .max_entries = SOCKETS};
  autoclose int fd = bpf(BPF_MAP_CREATE, &map);
  if (fd < 0) return fail(err, errno, "create a socket map");
  uint32_t sockets[SOCKETS] = {[SOCKET_DATAGRAMS] = (uint32_t)datagrams, [SOCKET_LISTENER] = (uint32_t)listener};
  for (uint32_t key = 0; key < SOCKETS; key++) {
    union bpf_attr entry = {
        .map_fd = (uint32_t)fd, .key = (uint64_t)(uintptr_t)&key, .value = (uint64_t)(uintptr_t)&sockets[key]};
    if (bpf(BPF_MAP_UPDATE_ELEM, &entry) < 0) return fail(err, errno, "fill a socket map");
  }
  return keep_descriptor(&fd);
}

#define CONTEXT(member) (int16_t) offsetof(struct bpf_sk_lookup, member)
#define LOAD(to, from, offset) \
  { .code = BPF_LDX | BPF_MEM | BPF_W, .dst_reg = (to), .src_reg = (from), .off = (offset) }
#define COPY(to, from) \
  { .code = BPF_ALU64 | BPF_MOV | BPF_X, .dst_reg = (to), .src_reg = (from) }
#define SET(to, value) \
  { .code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = (to), .imm = (value) }
#define ADD(to, value) \
  { .code = BPF_ALU64 | BPF_ADD | BPF_K, .dst_reg = (to), .imm = (value) }
#define STORE(to, offset, from) \
  { .code = BPF_STX | BPF_MEM | BPF_W, .dst_reg = (to), .src_reg = (from), .off = (offset) }
#define UNLESS(reg, value, skip) \
  { .code = BPF_JMP | BPF_JNE | BPF_K, .dst_reg = (reg), .off = (skip), .imm = (value) }
#define IF(reg, value, skip) \
  { .code = BPF_JMP | BPF_JEQ | BPF_K, .dst_reg = (reg), .off = (skip), .imm = (value) }
#define CALL(function) \
  { .code = BPF_JMP | BPF_CALL, .imm = (function) }

/* Registers: 0 result, 1 to 5 arguments, 6 to 9 kept over calls, 10 the stack. */
static int load_program(const struct sockaddr_in *place, int map, struct error *err) {
  const struct bpf_insn program[] = {
      COPY(6, 1),
      LOAD(2, 1, CONTEXT(local_port)),
      UNLESS(2, ntohs(place->sin_port), 20),
      LOAD(2, 1, CONTEXT(local_ip4)),
      UNLESS(2, (int32_t)place->sin_addr.s_addr, 18),
      LOAD(2, 1, CONTEXT(protocol)),
      SET(3, SOCKET_DATAGRAMS),
      IF(2, IPPROTO_UDP, 1),
      SET(3, SOCKET_LISTENER),
      STORE(10, -4, 3),
      {.code = BPF_LD | BPF_DW | BPF_IMM, .dst_reg = 1, .src_reg = BPF_PSEUDO_MAP_FD, .imm = map},
      {0},
      COPY(2, 10),
      ADD(2, -4),
      CALL(BPF_FUNC_map_lookup_elem),
      IF(0, 0, 7),
      COPY(7, 0),
      COPY(1, 6),
      COPY(2, 7),
      SET(3, 0),
      CALL(BPF_FUNC_sk_assign),
      COPY(1, 7),
      CALL(BPF_FUNC_sk_release),
      SET(0, SK_PASS),
      {.code = BPF_JMP | BPF_EXIT},
  };
  union bpf_attr attributes = {
      .prog_type = BPF_PROG_TYPE_SK_LOOKUP,
      .expected_attach_type = BPF_SK_LOOKUP,
      .insns = (uint64_t)(uintptr_t)program,
      .insn_cnt = sizeof program / sizeof *program,
      .license = (uint64_t)(uintptr_t) "Apache-2.0",
  };
  strcpy(attributes.prog_name, "enxame_port");
  int fd = bpf(BPF_PROG_LOAD, &attributes);
  return fd >= 0 ? fd : fail(err, errno, "load the BPF program for a port");
}

int steer_port(const struct sockaddr_in *place, int datagrams, int listener, struct error *err) {
  autoclose int map = make_socket_map(datagrams, listener, err);
  if (map < 0) return -1;
  autoclose int program = load_program(place, map, err);
  if (program < 0) return -1;
  autoclose int network = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
  if (network < 0) return fail(err, errno, "open the network namespace");
  union bpf_attr link = {
      .link_create = {.prog_fd = (uint32_t)program, .target_fd = (uint32_t)network, .attach_type = BPF_SK_LOOKUP}};
  int fd = bpf(BPF_LINK_CREATE, &link);
  return fd >= 0 ? fd : fail(err, errno, "steer a port to its sockets");
}
