/*
 * A 32-bit x86 program that uses sockets only through socketcall, whose arguments seccomp cannot read. It sends itself
 * a datagram over loopback, then asks for two blocked families. It uses no C library, so any x86 gcc can build it.
 */
enum { EXIT = 1, WRITE = 4, SOCKETCALL = 102 };
enum { SOCKET = 1, BIND = 2, CONNECT = 3, SEND = 9, RECEIVE = 10 };
enum { AF_INET = 2, AF_ALG = 38, AF_VSOCK = 40, SOCK_STREAM = 1, SOCK_DGRAM = 2, SOCK_SEQPACKET = 5, EACCES = 13 };

static long call(long number, long a, long b, long c) {
  __asm__ volatile("int $0x80" : "+a"(number) : "b"(a), "c"(b), "d"(c) : "memory");
  return number;
}

static long socketcall(long verb, long a, long b, long c) {
  long arguments[] = {a, b, c, 0};
  return call(SOCKETCALL, verb, (long)arguments, 0);
}

static void say(const char *text) {
  while (*text) call(WRITE, 1, (long)text++, 1);
}

static int uses_loopback(void) {
  /* A sockaddr_in for 127.0.0.1:7168. */
  static const char address[16] = {AF_INET, 0, 28, 0, 127, 0, 0, 1};
  char received = 0;
  long fd = socketcall(SOCKET, AF_INET, SOCK_DGRAM, 0);
  return socketcall(BIND, fd, (long)address, sizeof address) == 0 &&
         socketcall(CONNECT, fd, (long)address, sizeof address) == 0 && socketcall(SEND, fd, (long)"x", 1) == 1 &&
         socketcall(RECEIVE, fd, (long)&received, 1) == 1 && received == 'x';
}

void _start(void) {
  say(uses_loopback() ? "inet works" : "inet fails");
  say(socketcall(SOCKET, AF_ALG, SOCK_SEQPACKET, 0) == -EACCES ? ", alg denied" : ", alg not denied");
  say(socketcall(SOCKET, AF_VSOCK, SOCK_STREAM, 0) == -EACCES ? ", vsock denied\n" : ", vsock not denied\n");
  call(EXIT, 0, 0, 0);
}
