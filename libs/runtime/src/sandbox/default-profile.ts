/**
 * Docker's default profile (github.com/moby/profiles, `seccomp/default.json`), as data. Calls that are not listed fail
 * with EPERM. io_uring is not listed.
 *
 * A rule about an argument must name the values that it allows. The filter compares 64 bits where the kernel often reads
 * only 32, so "greater than" and "not equal" would let any value through with a high bit set.
 */
import type { SeccompCondition, SeccompOperator, SeccompProfile, SeccompRule } from './seccomp-profile.js';

const alwaysAllowed = `
accept accept4 access adjtimex alarm bind brk cachestat capget capset chdir chmod chown chown32
clock_adjtime clock_adjtime64 clock_getres clock_getres_time64 clock_gettime clock_gettime64 clock_nanosleep
clock_nanosleep_time64 close close_range connect copy_file_range creat dup dup2 dup3 epoll_create
epoll_create1 epoll_ctl epoll_ctl_old epoll_pwait epoll_pwait2 epoll_wait epoll_wait_old eventfd eventfd2
execve execveat exit exit_group faccessat faccessat2 fadvise64 fadvise64_64 fallocate fanotify_mark fchdir
fchmod fchmodat fchmodat2 fchown fchown32 fchownat fcntl fcntl64 fdatasync fgetxattr flistxattr flock fork
fremovexattr fsetxattr fstat fstat64 fstatat64 fstatfs fstatfs64 fsync ftruncate ftruncate64 futex
futex_requeue futex_time64 futex_wait futex_waitv futex_wake futimesat getcpu getcwd getdents getdents64
getegid getegid32 geteuid geteuid32 getgid getgid32 getgroups getgroups32 getitimer getpeername getpgid
getpgrp getpid getppid getpriority getrandom getresgid getresgid32 getresuid getresuid32 getrlimit
get_robust_list getrusage getsid getsockname getsockopt get_thread_area gettid gettimeofday getuid getuid32
getxattr getxattrat inotify_add_watch inotify_init inotify_init1 inotify_rm_watch io_cancel ioctl io_destroy
io_getevents io_pgetevents io_pgetevents_time64 ioprio_get ioprio_set io_setup io_submit ipc kill
landlock_add_rule landlock_create_ruleset landlock_restrict_self lchown lchown32 lgetxattr link linkat
listen listmount listxattr listxattrat llistxattr _llseek lremovexattr lseek lsetxattr lstat lstat64 madvise
map_shadow_stack membarrier memfd_create memfd_secret mincore mkdir mkdirat mknod mknodat mlock mlock2
mlockall mmap mmap2 mprotect mq_getsetattr mq_notify mq_open mq_timedreceive mq_timedreceive_time64
mq_timedsend mq_timedsend_time64 mq_unlink mremap mseal msgctl msgget msgrcv msgsnd msync munlock munlockall
munmap name_to_handle_at nanosleep newfstatat _newselect open openat openat2 pause pidfd_open
pidfd_send_signal pipe pipe2 pkey_alloc pkey_free pkey_mprotect poll ppoll ppoll_time64 prctl pread64 preadv
preadv2 prlimit64 process_mrelease pselect6 pselect6_time64 pwrite64 pwritev pwritev2 read readahead
readlink readlinkat readv recv recvfrom recvmmsg recvmmsg_time64 recvmsg remap_file_pages removexattr
removexattrat rename renameat renameat2 restart_syscall riscv_hwprobe rmdir rseq rt_sigaction rt_sigpending
rt_sigprocmask rt_sigqueueinfo rt_sigreturn rt_sigsuspend rt_sigtimedwait rt_sigtimedwait_time64
rt_tgsigqueueinfo sched_getaffinity sched_getattr sched_getparam sched_get_priority_max
sched_get_priority_min sched_getscheduler sched_rr_get_interval sched_rr_get_interval_time64
sched_setaffinity sched_setattr sched_setparam sched_setscheduler sched_yield seccomp select semctl semget
semop semtimedop semtimedop_time64 send sendfile sendfile64 sendmmsg sendmsg sendto setfsgid setfsgid32
setfsuid setfsuid32 setgid setgid32 setgroups setgroups32 setitimer setpgid setpriority setregid setregid32
setresgid setresgid32 setresuid setresuid32 setreuid setreuid32 setrlimit set_robust_list setsid setsockopt
set_thread_area set_tid_address setuid setuid32 setxattr setxattrat shmat shmctl shmdt shmget shutdown
sigaltstack signalfd signalfd4 sigprocmask sigreturn socketcall splice stat stat64 statfs
statfs64 statmount statx symlink symlinkat sync sync_file_range syncfs sysinfo tee tgkill time timer_create
timer_delete timer_getoverrun timer_gettime timer_gettime64 timer_settime timer_settime64 timerfd_create
timerfd_gettime timerfd_gettime64 timerfd_settime timerfd_settime64 times tkill truncate truncate64
ugetrlimit umask uname unlink unlinkat uretprobe utime utimensat utimensat_time64 utimes vfork vmsplice
wait4 waitid waitpid write writev
`;

/**
 * The socket families that a container may use, with their numbers in `linux/socket.h`. Left out are AF_ALG (the kernel's
 * cryptography), AF_VSOCK (which reaches beyond the network namespace), and obsolete ones, for which the kernel may load
 * unmaintained modules. The 32-bit `socketcall` passes the family in memory, where only AppArmor can check it.
 */
const socketFamilies = {
  unix: 1n,
  inet: 2n,
  bridge: 7n,
  atmpvc: 8n,
  x25: 9n,
  inet6: 10n,
  netbeui: 13n,
  security: 14n,
  key: 15n,
  netlink: 16n,
  packet: 17n,
  ash: 18n,
  rds: 21n,
  sna: 22n,
  pppox: 24n,
  llc: 26n,
  ib: 27n,
  mpls: 28n,
  can: 29n,
  tipc: 30n,
  bluetooth: 31n,
  iucv: 32n,
  rxrpc: 33n,
  phonet: 35n,
  ieee802154: 36n,
  nfc: 39n,
  kcm: 41n,
  qipcrtr: 42n,
  smc: 43n,
  xdp: 44n,
  mctp: 45n,
};

const always: SeccompCondition = { caps: [], arches: [] };
const namespaceFlags = 0x7e02_0000n;
const noSuchCall = 38;

function allow(
  names: string,
  condition: Partial<Pick<SeccompRule, 'args' | 'includes' | 'excludes'>> = {},
): SeccompRule {
  return {
    names: names.trim().split(/\s+/),
    action: 'SCMP_ACT_ALLOW',
    args: [],
    includes: always,
    excludes: always,
    ...condition,
  };
}

const withCapability = (capability: string, names: string): SeccompRule =>
  allow(names, { includes: { caps: [capability], arches: [] } });

const onArches = (arches: string[], names: string): SeccompRule =>
  allow(names, { includes: { caps: [], arches } });

const whenArgument = (
  names: string,
  index: number,
  op: SeccompOperator,
  value: bigint,
  valueTwo = 0n,
  more: Partial<Pick<SeccompRule, 'includes' | 'excludes'>> = {},
): SeccompRule => allow(names, { args: [{ index, op, value, valueTwo }], ...more });

const whenFirstArgumentIn = (name: string, values: readonly bigint[]): SeccompRule[] =>
  values.map((value) => whenArgument(name, 0, 'SCMP_CMP_EQ', value));

export const defaultSeccompProfile: SeccompProfile = {
  defaultAction: 'SCMP_ACT_ERRNO',
  defaultErrno: 1,
  rules: [
    allow(alwaysAllowed),
    allow('process_vm_readv process_vm_writev ptrace', {
      includes: { caps: [], arches: [], minKernel: '4.8' },
    }),
    ...whenFirstArgumentIn('socket', Object.values(socketFamilies)),
    // Allow only the families that have pairs. For any other, the kernel would load its module before it refuses.
    ...whenFirstArgumentIn('socketpair', [socketFamilies.unix, socketFamilies.tipc]),
    ...whenFirstArgumentIn('personality', [0n, 8n, 0x20000n, 0x20008n, 0xffff_ffffn]),
    onArches(['ppc64le'], 'sync_file_range2 swapcontext'),
    onArches(
      ['arm', 'arm64'],
      'arm_fadvise64_64 arm_sync_file_range sync_file_range2 breakpoint cacheflush set_tls',
    ),
    onArches(['amd64', 'x32'], 'arch_prctl'),
    onArches(['amd64', 'x32', 'x86'], 'modify_ldt'),
    onArches(['s390', 's390x'], 's390_pci_mmio_read s390_pci_mmio_write s390_runtime_instr'),
    onArches(['riscv64'], 'riscv_flush_icache'),
    withCapability('CAP_DAC_READ_SEARCH', 'open_by_handle_at'),
    withCapability(
      'CAP_SYS_ADMIN',
      `bpf clone clone3 fanotify_init fsconfig fsmount fsopen fspick lookup_dcookie lsm_get_self_attr
       lsm_list_modules lsm_set_self_attr mount mount_setattr move_mount open_tree perf_event_open quotactl
       quotactl_fd setdomainname sethostname setns syslog umount umount2 unshare`,
    ),
    whenArgument('clone', 0, 'SCMP_CMP_MASKED_EQ', namespaceFlags, 0n, {
      excludes: { caps: ['CAP_SYS_ADMIN'], arches: ['s390', 's390x'] },
    }),
    whenArgument('clone', 1, 'SCMP_CMP_MASKED_EQ', namespaceFlags, 0n, {
      includes: { caps: [], arches: ['s390', 's390x'] },
      excludes: { caps: ['CAP_SYS_ADMIN'], arches: [] },
    }),
    {
      // clone3 passes its flags in memory, which a filter cannot read: C libraries fall back to clone on ENOSYS.
      ...allow('clone3', { excludes: { caps: ['CAP_SYS_ADMIN'], arches: [] } }),
      action: 'SCMP_ACT_ERRNO',
      errno: noSuchCall,
    },
    withCapability('CAP_SYS_BOOT', 'reboot'),
    withCapability('CAP_SYS_CHROOT', 'chroot'),
    withCapability('CAP_SYS_MODULE', 'delete_module init_module finit_module'),
    withCapability('CAP_SYS_PACCT', 'acct'),
    withCapability(
      'CAP_SYS_PTRACE',
      'kcmp pidfd_getfd process_madvise process_vm_readv process_vm_writev ptrace',
    ),
    withCapability('CAP_SYS_RAWIO', 'iopl ioperm'),
    withCapability('CAP_SYS_TIME', 'settimeofday stime clock_settime clock_settime64'),
    withCapability('CAP_SYS_TTY_CONFIG', 'vhangup'),
    withCapability('CAP_SYS_NICE', 'get_mempolicy mbind set_mempolicy set_mempolicy_home_node'),
    withCapability('CAP_SYSLOG', 'syslog'),
    withCapability('CAP_BPF', 'bpf'),
    withCapability('CAP_PERFMON', 'perf_event_open'),
  ],
};
