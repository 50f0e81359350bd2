/** DNS over a stream, where each message is preceded by its length (RFC 1035, section 4.2.2). */
import type { FaultDomains } from '#libs/model';
import type { Socket } from 'node:net';

const idleMsMax = 10_000;

/** Serves a connection in a fault domain of its own: a fault closes it, and the client connects again. */
export function containStream(faults: FaultDomains, socket: Socket, serve: () => void): void {
  const domain = {
    kind: 'names',
    name: socket.remoteAddress ?? 'a container',
    isOpen: () => true,
    faulted: () => void socket.destroy(),
  };
  faults.within(domain, () => {
    faults.adopt(socket);
    serve();
  });
}

/**
 * Answers the queries on a connection one at a time, which applies backpressure to a client that sends without reading.
 * `first` holds bytes that were already read.
 */
export function serveQueries(
  socket: Socket,
  reply: (message: Buffer) => Promise<Buffer | undefined>,
  first: Buffer = Buffer.alloc(0),
): void {
  let pending = first;
  let isBusy = false;
  let hasEnded = false;
  const next = (): void => {
    if (isBusy) return;
    const length = pending.length < 2 ? Infinity : pending.readUInt16BE(0);
    if (pending.length < length + 2) {
      if (hasEnded) socket.end();
      return;
    }
    const message = Buffer.from(pending.subarray(2, length + 2));
    pending = pending.subarray(length + 2);
    isBusy = true;
    socket.pause();
    reply(message).then(
      (response) => {
        isBusy = false;
        if (!response) return socket.destroy();
        const header = Buffer.alloc(2);
        header.writeUInt16BE(response.length);
        socket.write(Buffer.concat([header, response]));
        socket.resume();
        return next();
      },
      () => socket.destroy(),
    );
  };
  socket.setTimeout(idleMsMax, () => socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    pending = Buffer.concat([pending, chunk]);
    next();
  });
  // Clients may close their side before they have their answers.
  socket.on('end', () => {
    hasEnded = true;
    next();
  });
  next();
}
