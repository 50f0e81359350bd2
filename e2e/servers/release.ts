/** A release of this tree for amd64, built in a clone and signed with a throwaway key. */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../harness/cluster.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const place = join(repository, 'build/test-release');

export const testRelease = {
  clone: join(place, 'enxame'),
  directory: join(place, 'enxame/build/release'),
  key: 'enxame-test-key',
  /** Runs a script in the clone, with the key in gpg's keyring. */
  sh: (script: string) =>
    run('sh', ['-ec', `trap 'gpgconf --kill gpg-agent' EXIT; cd ${place}/enxame; ${script}`], {
      env: { GNUPGHOME: join(place, 'gpg') },
      timeoutMs: 900_000,
    }),
};

/** Uncommitted changes become a commit of the clone. Copies of node_modules and dist stand in for set-up. */
const making = `place=$0 source=$1 id=$2
[ "$(cat $place/id 2> /dev/null)" != "$id" ] || exit 0
rm -rf $place; mkdir -p $place/enxame; cd $place/enxame
export GNUPGHOME=$place/gpg; mkdir -m 700 $GNUPGHOME; trap 'gpgconf --kill gpg-agent' EXIT
gpg -q --batch --passphrase '' --quick-generate-key ${testRelease.key} ed25519 sign never
git -C $source ls-files -z --cached --others --exclude-standard | tar -C $source --null -T - --ignore-failed-read -c 2> /dev/null | tar -x
git init -q; git config user.name test; git config user.email test@example.invalid; git add -A; git commit -qm test
git tag v$(node -p 'require("./package.json").version')
cp -a $source/dist .; cp -al $source/node_modules . 2> /dev/null || cp -a $source/node_modules .
[ -z "$ENXAME_TEST_EXTRA_CA_CERTS" ] || export NODE_EXTRA_CA_CERTS=$ENXAME_TEST_EXTRA_CA_CERTS
"$3" deploy/package/release.mjs --key ${testRelease.key} amd64
echo $id > $place/id`;

/** The files of one test run share one build. */
export async function makeTestRelease(): Promise<void> {
  const id = process.env['ENXAME_TEST_RUN'] ?? randomUUID();
  const script = ['sh', '-ec', making, place, repository, id, process.execPath];
  const { code, stderr } = await run('flock', [`${place}.lock`, ...script], { timeoutMs: 1_100_000 });
  if (code !== 0) throw new Error(`cannot build the release: ${stderr}`);
}

/** The install page's commands for a repository at this URL, with apt's question answered. */
export function installCommands(url: string): string {
  const page = readFileSync(join(repository, 'docs/start/install.md'), 'utf8');
  const [, block = ''] = /^```\n([^]*?)^```/m.exec(page) ?? [];
  const lines = block.split('\n').filter((line) => /^(curl|chmod|echo|apt) /.test(line));
  return lines.join('\n').replaceAll('RELEASE_URL', url).replace('apt install', 'apt install -y');
}
