/** Flags of mounts: the bit in mount_setattr(2), and the word after `-o` of mount(8). */
const table = {
  'read-only': { attribute: 0x1, option: 'ro' },
  nosuid: { attribute: 0x2, option: 'nosuid' },
  nodev: { attribute: 0x4, option: 'nodev' },
  noexec: { attribute: 0x8, option: 'noexec' },
  relatime: { attribute: 0x0, option: 'relatime' },
  noatime: { attribute: 0x10, option: 'noatime' },
  strictatime: { attribute: 0x20, option: 'strictatime' },
  nodiratime: { attribute: 0x80, option: 'nodiratime' },
  nosymfollow: { attribute: 0x200000, option: 'nosymfollow' },
} as const;

export type MountFlag = keyof typeof table;

const names = Object.keys(table) as MountFlag[];

export function attributesOf(flags: readonly MountFlag[]): number {
  return flags.reduce((bits, flag) => bits | table[flag].attribute, 0);
}

export function optionOf(flag: MountFlag): string {
  return table[flag].option;
}

export const flagOfOption: Readonly<Record<string, MountFlag>> = Object.fromEntries(
  names.map((name) => [table[name].option, name]),
);
