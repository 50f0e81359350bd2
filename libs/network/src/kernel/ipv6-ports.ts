/**
 * Controls `enxame-ports`, which relays published ports for IPv6 clients of IPv4-only containers, and for clients that
 * connect to ::1, which the kernel never translates. It is a separate process that owns the sockets, so they outlive
 * the agent. It runs only while there are such ports.
 */
import { spawn } from 'node:child_process';
import { createConnection, type Socket } from 'node:net';
import { describeError, EnxameError } from '#libs/model';
import { isIpv6 } from '../ipv6.js';
import type { LocalProgram, NodePort, PortsProgram, ServicePort } from '../contract.js';
import { readOrEmpty } from '../read-or-empty.js';
import { once } from 'node:events';

const answerMsMax = 10_000;

/** Whether there is a ::1 in the network namespace of this process. */
export function hasOwnIpv6(): boolean {
  return hasIpv6Address(/^0{31}1 /m);
}

/** Returns true if the node has a global IPv6 address, at which remote clients may reach it. */
export function hasGlobalIpv6(): boolean {
  return hasIpv6Address(/^\S+ \S+ \S+ 00 /m);
}

/** `line` matches a line of if_inet6: address, interface index, prefix length, scope, flags and name. */
function hasIpv6Address(line: RegExp): boolean {
  return line.test(readOrEmpty('/proc/self/net/if_inet6'));
}

/** Published ports that are open on every IPv6 address. */
export function openIpv6Ports(services: readonly ServicePort[], local: LocalProgram): NodePort[] {
  return ipv6PortsOf(services, local).flatMap((text) => {
    const [protocol, address, port] = text.split(' ');
    return address === '::' ? [{ protocol: protocol as NodePort['protocol'], port: Number(port) }] : [];
  });
}

/** False for a port that is bound to IPv4 addresses alone. */
export function isRelayed({ addresses }: ServicePort): boolean {
  return addresses?.some(isIpv6) ?? true;
}

/** Returns the relay's port list. Each line has a protocol, address, port and target. Pure. */
export function ipv6PortsOf(services: readonly ServicePort[], { endpoints }: LocalProgram): string[] {
  // Service ports are relayed to 127.0.0.1, where they are balanced like IPv4 connections.
  const ofServices = services
    .filter(isRelayed)
    .map(({ protocol, publishedPort }) =>
      line({ protocol, address: '::', port: publishedPort, to: `127.0.0.1 ${publishedPort}` }),
    );
  const ofContainers = endpoints
    .flatMap(({ ports }) => ports)
    .flatMap(({ protocol, hostAddress, hostPort, address, port }) =>
      listenersOf(hostAddress, isIpv6(address)).map((own) =>
        line({ protocol, address: own, port: hostPort, to: `${address} ${port}` }),
      ),
    );
  return [...ofServices, ...ofContainers].filter((text) => !text.startsWith('sctp')).sort();
}

/** `forBoth` means that the container is IPv6-only, so IPv4 clients must be relayed too. */
function listenersOf(hostAddress: string | undefined, forBoth: boolean): string[] {
  if (hostAddress === undefined) return forBoth ? ['::', '::ffff:0.0.0.0'] : ['::'];
  if (isIpv6(hostAddress)) return [hostAddress];
  return forBoth ? [`::ffff:${hostAddress}`] : [];
}

function line(port: { protocol: string; address: string; port: number; to: string }): string {
  return `${port.protocol} ${port.address} ${port.port} ${port.to}`;
}

export class Ipv6Ports {
  readonly #program: PortsProgram;
  readonly #warn: (reason: string) => void;
  #socket: Socket | undefined;
  #waiter: { resolve(answer: string): void; reject(error: Error): void } | undefined;
  /** The last list that the relay confirmed. */
  #list: string | undefined;
  /** The last failure, which is logged once. */
  #warned: string | undefined;

  constructor(program: PortsProgram, warn: (reason: string) => void) {
    this.#program = program;
    this.#warn = warn;
  }

  /**
   * Must not be called again before it resolves. A failure only causes a warning, because IPv4 still works, and the
   * next call retries.
   */
  async reconcile(ports: readonly string[]): Promise<void> {
    const list = ports.map((port) => `${port}\n`).join('');
    if (list === this.#list) return;
    this.#list = undefined;
    const failure = await this.#try(list);
    if (failure === undefined) this.#list = list;
    else if (failure !== this.#warned) this.#warn(`cannot publish ports for IPv6 clients: ${failure}`);
    this.#warned = failure;
  }

  /** False if the relay has exited, or if other programs hold some of the ports. */
  get isWhole(): boolean {
    return this.#list !== undefined;
  }

  async #try(list: string): Promise<string | undefined> {
    try {
      if (list === '') await this.end();
      const answer = list === '' ? 'ok' : await this.#ask(`${list}.\n`);
      return answer === 'ok' ? undefined : answer;
    } catch (error) {
      return describeError(error);
    }
  }

  /** Disconnects from the relay, whose ports stay open. */
  close(): void {
    this.#socket?.destroy();
  }

  /** Stops the relay, which closes its ports. */
  async end(): Promise<void> {
    const socket = this.#socket ?? (await this.#connect());
    if (socket === undefined) return;
    const timer = setTimeout(() => socket.destroy(), answerMsMax);
    const closed = new Promise((resolve) => socket.once('close', resolve));
    socket.end('end\n');
    await closed;
    clearTimeout(timer);
  }

  async #ask(text: string): Promise<string> {
    const socket = this.#socket ?? (await this.#connect()) ?? this.#start();
    const timer = setTimeout(() => socket.destroy(), answerMsMax);
    return new Promise<string>((resolve, reject) => {
      this.#waiter = { resolve, reject };
      socket.write(text);
    }).finally(() => clearTimeout(timer));
  }

  /** Connects to a relay started by an earlier agent. Returns undefined if there is none. */
  async #connect(): Promise<Socket | undefined> {
    const socket = createConnection(this.#program.socketPath);
    return once(socket, 'connect').then(
      () => this.#use(socket),
      () => undefined,
    );
  }

  /** The program inherits its first connection as a descriptor. */
  #start(): Socket {
    const { binaryPath, socketPath } = this.#program;
    const child = spawn(binaryPath, [socketPath], {
      detached: true,
      cwd: '/',
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
      env: {},
    });
    const socket = child.stdio[3] as Socket;
    child.once('error', (error) => socket.destroy(error));
    child.unref();
    return this.#use(socket);
  }

  #use(socket: Socket): Socket {
    let failure: Error | undefined;
    let text = '';
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      text += chunk.toString();
      const end = text.indexOf('\n');
      if (end < 0) return;
      this.#waiter?.resolve(text.slice(0, end));
      text = text.slice(end + 1);
    });
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('close', () => {
      if (this.#socket === socket) this.#socket = undefined;
      this.#list = undefined;
      this.#waiter?.reject(
        new EnxameError('unavailable', `${this.#program.binaryPath} is not running`, { cause: failure }),
      );
    });
    return socket;
  }
}
