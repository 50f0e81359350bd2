/** `--tmpfs /run:size=64k,mode=755,ro`. */
import { sizeOf } from '#libs/docker-api';
import { invalidArgument } from '#libs/model';
import type { ContainerMount } from '#libs/runtime';

const flags = new Set([
  'rw',
  'exec',
  'noexec',
  'suid',
  'nosuid',
  'dev',
  'nodev',
  'sync',
  'async',
  'dirsync',
  'atime',
  'noatime',
  'diratime',
  'nodiratime',
  'relatime',
  'norelatime',
  'strictatime',
  'nostrictatime',
  'defaults',
]);
const propagations = ['shared', 'rshared', 'slave', 'rslave', 'unbindable', 'runbindable'] as const;

export function tmpfsOf(target: string, text: string): ContainerMount {
  const mount: Extract<ContainerMount, { type: 'tmpfs' }> = { type: 'tmpfs', target, readOnly: false };
  const options: string[] = [];
  for (const option of text.split(',').filter((part) => part !== '')) {
    const [name = '', value = ''] = option.split('=');
    if (name === 'ro') mount.readOnly = true;
    else if (name === 'size') mount.bytesMax = sizeOf(value.replace(/%$/, ''), option);
    else if (name === 'mode' && /^[0-7]{1,4}$/.test(value)) mount.mode = parseInt(value, 8);
    else if (['uid', 'gid', 'nr_inodes', 'nr_blocks', 'mpol'].includes(name)) options.push(option);
    else if (flags.has(name)) options.push(name);
    else if (name === 'private' || name === 'rprivate') delete mount.propagation;
    else if (propagations.some((word) => word === name))
      mount.propagation = name as (typeof propagations)[number];
    else throw invalidArgument(`invalid tmpfs option ["${option}"]`);
  }
  if (options.length > 0) mount.options = options;
  return mount;
}
