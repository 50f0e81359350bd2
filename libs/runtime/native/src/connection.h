/* Client of a shim's socket. */
#ifndef ENXAME_CONNECTION_H
#define ENXAME_CONNECTION_H

#include "shim.h"

void accept_connection(struct shim *shim);
/* Reads the available input and handles the complete frames. */
void read_connection(struct shim *shim, struct connection *connection);
/* Sends as much as the socket accepts without blocking. */
void write_connection(struct connection *connection);
/* Resumes with the frames that were waiting for room in a stdin. */
void continue_connection(struct shim *shim, struct connection *connection);
/* Sends output of a process as a frame. A client that falls too far behind is disconnected. */
void send_output(struct connection *connection, enum frame_type type, const void *data, size_t length);
/* The process whose stdin this connection feeds, or NULL. */
struct job *stdin_job(struct shim *shim, struct connection *connection);
/* Frees the dead connections. */
void sweep_connections(struct shim *shim);

#endif
