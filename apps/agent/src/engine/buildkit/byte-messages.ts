/** Connections whose bytes travel in the messages of a gRPC call. */
import type { MessageStream } from '#libs/rpc';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import { Duplex } from 'node:stream';

interface BytesMessage {
  data: Buffer;
}

export function duplexOf(call: MessageStream<BytesMessage, BytesMessage>): Duplex {
  const answers = call[Symbol.asyncIterator]();
  return new Duplex({
    read() {
      answers.next().then(
        ({ done, value }) => this.push(done === true ? null : value.data),
        (error: unknown) => this.destroy(error as Error),
      );
    },
    write(data: Buffer, _encoding, callback) {
      call.send({ data }).then(() => callback(), callback);
    },
    final(callback) {
      call.end();
      callback();
    },
    destroy(error, callback) {
      call.cancel();
      callback(error);
    },
  });
}

/** Like `duplexOf`, for a call in which this node is the server. */
export function duplexOfAnswered(call: ServerDuplexStream<BytesMessage, BytesMessage>): Duplex {
  const connection = new Duplex({
    read() {
      call.resume();
    },
    write(data: Buffer, _encoding, callback) {
      // The writer may reuse the buffer once the callback has been called.
      call.write({ data }, callback);
    },
    final(callback) {
      call.end();
      callback();
    },
    destroy(error, callback) {
      call.end();
      callback(error);
    },
  });
  call.on('data', ({ data }: BytesMessage) => {
    if (!connection.push(data)) call.pause();
  });
  call.on('end', () => {
    connection.push(null);
    // End our side too: a client that has closed its side waits for the call to end, even if it has received no
    // request.
    connection.end();
  });
  call.on('cancelled', () => connection.destroy());
  call.on('error', () => connection.destroy());
  return connection;
}
