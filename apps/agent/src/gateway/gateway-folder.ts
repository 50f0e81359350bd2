/**
 * HAProxy's working directory, which is also its workers' chroot. It is in the node's run directory, so private keys
 * never reach a disk. Like HAProxy itself, its content lasts at most until the machine restarts.
 */
import { readIfPresent, replaceWhole } from '#libs/files';
import { filesOf, type DesiredState } from '#libs/gateway';
import { defaultCertificateId, type CertificateItem } from '#libs/model';
import type { GatewayPort } from '#libs/network';
import { chmodSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { GatewayAssignment } from './assignment.js';

/**
 * The user and group ID of HAProxy's workers. Neither Debian nor systemd allocates this number, so it needs no account.
 */
export const gatewayUserId = 60_989;
export const certificateList = 'certificates.list';

/** The complete configuration of one HAProxy worker. */
export interface Configuration {
  state: DesiredState;
  /** By id. Empty while the gateway does not listen for HTTPS. */
  certificates: ReadonlyMap<string, CertificateItem>;
  listeners: readonly GatewayPort[];
}

export function certificateFile({ id }: CertificateItem): string {
  return `${id}.pem`;
}

export function certificateLine(item: CertificateItem): string {
  return `${certificateFile(item)} ${item.id === defaultCertificateId ? '!*' : item.names.join(' ')}`;
}

export class GatewayFolder {
  readonly path: string;
  #listeners: readonly GatewayPort[];

  constructor(runDir: string) {
    this.path = join(runDir, 'gateway');
    this.#listeners = this.#readJson<GatewayPort[]>('listeners.json') ?? [];
  }

  pathOf(file: string): string {
    return join(this.path, file);
  }

  /** Where HAProxy listens, even if an earlier agent started it. */
  get listeners(): readonly GatewayPort[] {
    return this.#listeners;
  }

  set listeners(listeners: readonly GatewayPort[]) {
    this.#listeners = listeners;
    this.write('listeners.json', JSON.stringify(listeners));
  }

  create(): void {
    mkdirSync(this.path, { recursive: true });
    // Workers may connect to the sockets, but can read no file.
    chmodSync(this.path, 0o711);
  }

  remove(): void {
    this.#listeners = [];
    rmSync(this.path, { recursive: true, force: true });
  }

  /** HAProxy reads these files only when it starts or reloads. */
  writeConfiguration({ state, certificates }: Configuration): void {
    const files = filesOf(state);
    const isDefault = ({ id }: CertificateItem): number => Number(id === defaultCertificateId);
    // Put the default certificate first, because HAProxy serves the first one to clients that ask for an unknown name.
    const items = [...certificates.values()].sort((a, b) => isDefault(b) - isDefault(a));
    files.set(certificateList, items.map((item) => `${certificateLine(item)}\n`).join(''));
    for (const item of items) files.set(certificateFile(item), item.pem);
    for (const file of readdirSync(this.path))
      if (file.endsWith('.pem') && !files.has(file)) rmSync(this.pathOf(file));
    for (const [file, text] of files) this.write(file, text);
  }

  saveAssignment(assignment: GatewayAssignment): void {
    this.write('assignment.json', JSON.stringify(assignment));
  }

  savedAssignment(): GatewayAssignment | undefined {
    return this.#readJson('assignment.json');
  }

  write(file: string, text: string): void {
    replaceWhole(this.pathOf(file), text);
  }

  /** Undefined if there is no such file. */
  read(file: string): string | undefined {
    return readIfPresent(this.pathOf(file));
  }

  #readJson<Value>(file: string): Value | undefined {
    const text = this.read(file);
    return text === undefined ? undefined : (JSON.parse(text) as Value);
  }
}
