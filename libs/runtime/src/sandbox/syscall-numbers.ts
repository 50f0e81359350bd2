/** System call numbers: those of Linux 6.1's headers, and newer ones. x32 numbers are without their bit 30. */
import * as ofHeaders from './generated/syscalls.js';

export type SyscallArch = 'x86_64' | 'x86' | 'x32' | 'aarch64';

/** From number 424 on, a new system call has the same number on every architecture. */
const newer = `
cachestat:451 fchmodat2:452 map_shadow_stack:453 futex_wake:454 futex_wait:455 futex_requeue:456 statmount:457
listmount:458 lsm_get_self_attr:459 lsm_set_self_attr:460 lsm_list_modules:461 mseal:462 setxattrat:463
getxattrat:464 listxattrat:465 removexattrat:466 open_tree_attr:467 file_getattr:468 file_setattr:469
`;

function parse(...tables: string[]): ReadonlyMap<string, number> {
  const entries = tables.join(' ').trim().split(/\s+/);
  return new Map(
    entries.map((entry) => {
      const [name = '', number] = entry.split(':');
      return [name, Number(number)];
    }),
  );
}

export const syscallNumbers: Readonly<Record<SyscallArch, ReadonlyMap<string, number>>> = {
  x86_64: parse(ofHeaders.x86_64, 'uretprobe:335', newer),
  x86: parse(ofHeaders.x86, newer),
  x32: parse(ofHeaders.x32, newer),
  aarch64: parse(ofHeaders.aarch64, newer),
};
