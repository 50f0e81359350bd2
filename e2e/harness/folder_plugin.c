/*
 * A volume plugin for tests. It is statically linked, and the only file in its root file system. Each volume is a
 * directory in that file system, mounted below /volumes, which the node sees as the plugin's PropagatedMount. A new
 * volume contains a file with the text of $GREETING.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { BYTES_MAX = 4096, NAME_MAX_LENGTH = 200 };

static void greet(const char *folder) {
  char path[BYTES_MAX];
  snprintf(path, sizeof path, "%s/greeting", folder);
  FILE *file = fopen(path, "w");
  if (!file) return;
  const char *greeting = getenv("GREETING");
  fputs(greeting ? greeting : "", file);
  fclose(file);
}

static void answer(const char *method, const char *volume, char *body, size_t size) {
  char files[BYTES_MAX], mounted[BYTES_MAX];
  snprintf(files, sizeof files, "/files/%s", volume);
  snprintf(mounted, sizeof mounted, "/volumes/%s", volume);
  snprintf(body, size, "{}");
  if (!strcmp(method, "Create")) {
    mkdir("/files", 0755);
    if (mkdir(files, 0755) == 0) greet(files);
  } else if (!strcmp(method, "Mount")) {
    mkdir(mounted, 0755);
    if (mount(files, mounted, NULL, MS_BIND, NULL) == 0) snprintf(body, size, "{\"Mountpoint\":\"%s\"}", mounted);
    else snprintf(body, size, "{\"Err\":\"no mount\"}");
  } else if (!strcmp(method, "Unmount")) {
    umount2(mounted, MNT_DETACH);
  } else if (!strcmp(method, "Get")) {
    snprintf(body, size, "{\"Volume\":{\"Name\":\"%s\",\"Mountpoint\":\"%s\"}}", volume, mounted);
  }
}

static void serve(int client) {
  char request[BYTES_MAX + 1], method[32] = "", volume[NAME_MAX_LENGTH + 1] = "", body[2 * BYTES_MAX];
  size_t length = 0;
  /*
   * Every body is a JSON object, so a closing brace marks its end. This assumes that no read ends at an inner object's
   * brace.
   */
  while (length < BYTES_MAX) {
    ssize_t count = read(client, request + length, BYTES_MAX - length);
    if (count <= 0) return;
    length += (size_t)count;
    request[length] = 0;
    if (strstr(request, "\r\n\r\n") && request[length - 1] == '}') break;
  }
  const char *name = strstr(request, "\"Name\":\"");
  if (name) sscanf(name, "\"Name\":\"%200[^\"]", volume);
  sscanf(request, "POST /VolumeDriver.%31[A-Za-z]", method);
  answer(method, volume, body, sizeof body);
  dprintf(client, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s", strlen(body), body);
}

static void end(int signal) {
  _exit(signal == SIGTERM ? 0 : 1);
}

int main(void) {
  signal(SIGTERM, end);
  struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "/run/docker/plugins/folder.sock"};
  unlink(address.sun_path);
  int server = socket(AF_UNIX, SOCK_STREAM, 0);
  if (bind(server, (struct sockaddr *)&address, sizeof address) < 0 || listen(server, 8) < 0) {
    perror("listen");
    return 1;
  }
  for (;;) {
    int client = accept(server, NULL, NULL);
    if (client < 0) return 1;
    serve(client);
    close(client);
  }
}
