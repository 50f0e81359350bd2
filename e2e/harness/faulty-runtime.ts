/** An OCI runtime with the faults of a badly set up machine, for showing that the self-test finds them. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const runc = fileURLToPath(new URL('../../../build/tools/bin/runc', import.meta.url));

/** Edits the bundle's configuration: no change of user, a tiny /dev/shm and no memory limit. */
const edit = `const fs = require("fs"), file = process.argv[1] + "/config.json";
const config = JSON.parse(fs.readFileSync(file));
const { capabilities } = config.process;
for (const set in capabilities) capabilities[set] = capabilities[set].filter((name) => name !== "CAP_SETUID");
config.mounts = config.mounts.filter(({ destination }) => destination !== "/dev/shm");
config.mounts.push({ destination: "/dev/shm", type: "tmpfs", source: "shm", options: ["size=4k"] });
config.linux.resources = { ...config.linux.resources, memory: { limit: -1, swap: -1 } };
fs.writeFileSync(file, JSON.stringify(config));`;

/** Returns the path of the program. */
export function writeFaultyRuntime(directory: string): string {
  const path = join(directory, 'faulty-runtime');
  const script = `#!/bin/sh
for argument; do
  [ "$previous" != --bundle ] || ${process.execPath} -e '${edit}' "$argument" || exit
  previous=$argument
done
exec ${runc} "$@"
`;
  writeFileSync(path, script, { mode: 0o755 });
  return path;
}
