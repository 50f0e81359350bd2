/** Lays out a package's files as they are installed on a machine. */
import { chmodSync, copyFileSync, cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import {
  bundledPackages,
  dockerCliComponent,
  goModulesIn,
  haproxyComponents,
  nativeLibraries,
} from './components.mjs';
import { haproxyNotices } from './haproxy-build.mjs';
import { programs } from './native-programs.mjs';
import { writeNotices } from './notices.mjs';
import { run } from './run.mjs';

const here = dirname(fileURLToPath(import.meta.url));

/** The programs find each other by relative paths, so /usr/lib/enxame has the layout of the repository. */
export function layOutFiles({
  root,
  files,
  native,
  node,
  dockerCli,
  haproxy,
  restic,
  demo,
  version,
  keyring,
}) {
  const home = 'usr/lib/enxame';
  const put = (from, to, mode = 0o644) => {
    const target = join(files, to);
    mkdirSync(dirname(target), { recursive: true });
    copyFileSync(from, target);
    chmodSync(target, mode);
  };
  const write = (to, content) => {
    mkdirSync(dirname(join(files, to)), { recursive: true });
    writeFileSync(join(files, to), content, { mode: 0o644 });
  };
  put(join(node.files, 'bin/node'), `${home}/bin/node`, 0o755);
  put(join(dockerCli, 'usr/bin/docker'), `${home}/bin/docker`, 0o755);
  put(join(haproxy, 'haproxy'), `${home}/bin/haproxy`, 0o755);
  put(restic.program, `${home}/bin/restic`, 0o755);
  put(join(here, 'docker-setup'), `${home}/bin/docker-setup`, 0o755);
  const manifest = { name: 'enxame', version, type: 'module' };
  write(`${home}/package.json`, `${JSON.stringify(manifest, null, 2)}\n`);
  cpSync(join(root, 'dist/programs'), join(files, home, 'dist/programs'), {
    recursive: true,
    filter: (path) => !/\/(inputs|packages)\.json$/.test(path),
  });
  cpSync(demo, join(files, home, 'build/demo'), { recursive: true });
  for (const [library, names] of Object.entries(programs)) {
    for (const name of names)
      put(join(native, library, 'build', name), `${home}/libs/${library}/native/build/${name}`, 0o755);
  }
  put(join(native, 'images/build/libisal.so.2'), `${home}/libs/images/native/build/libisal.so.2`);
  put(join(here, 'enxame'), 'usr/bin/enxame', 0o755);
  symlinkSync(
    '../lib/enxame/libs/runtime/native/build/enxame-runtime',
    join(files, 'usr/bin/enxame-runtime'),
  );
  for (const unit of ['enxame.service', 'enxame-shutdown.service'])
    put(join(here, unit), `usr/lib/systemd/system/${unit}`);
  // A unit cannot name all instances of a template.
  put(join(here, 'network/before-enxame.conf'), 'usr/lib/systemd/system/wg-quick@.service.d/enxame.conf');
  put(join(here, 'network/networkmanager.conf'), 'usr/lib/NetworkManager/conf.d/10-enxame.conf');
  put(join(here, 'needrestart.conf'), 'etc/needrestart/conf.d/enxame.conf');
  // The install page puts the key there. Upgrades replace it, so that apt learns of a later expiry date.
  if (keyring) put(keyring, 'usr/share/keyrings/enxame.gpg');
  put(join(root, 'LICENSE'), 'usr/share/doc/enxame/copyright');
  // Next to the programs, because minimal systems do not install /usr/share/doc.
  writeNotices(join(files, home), { name: 'enxame', version }, [
    node.component,
    ...haproxyComponents(haproxy),
    dockerCliComponent(dockerCli),
    { ...restic.component, modules: goModulesIn(restic.program) },
    ...nativeLibraries(),
    ...bundledPackages(root),
  ]);
  symlinkSync('../../../lib/enxame/NOTICES', join(files, 'usr/share/doc/enxame/NOTICES'));
  for (const name of haproxyNotices) put(join(haproxy, name), `usr/share/doc/enxame/haproxy/${name}`);
  write(
    'usr/share/doc/enxame/haproxy/README',
    `/${home}/bin/haproxy is HAProxy, a separate program under the GNU GPL, with Lua and PCRE2 linked in.\nEnxame has changed how it copies requests for retries and how it forwards log lines.\nIts complete source, with these patches, is in haproxy-source_${version}_ARCHITECTURE.tar, which is published next to this package.\n`,
  );
  const tell = (...words) => run(process.execPath, [join(root, 'dist/programs/enxame.js'), ...words]);
  write('usr/share/bash-completion/completions/enxame', tell('completion', 'bash'));
  write('usr/share/zsh/vendor-completions/_enxame', tell('completion', 'zsh'));
  write('usr/share/fish/vendor_completions.d/enxame.fish', tell('completion', 'fish'));
  write('usr/share/man/man1/enxame.1.gz', gzipSync(tell('man-page'), { level: 9 }));
}
