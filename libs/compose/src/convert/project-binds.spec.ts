import { expect } from 'chai';
import { stackOf, warningsOf } from '../testing/example-project.js';
import type { Stack } from './stack.js';

/** `mounts`: the `volumes` of each service. */
function convert(
  mounts: Record<string, string>,
  { files = {}, after = [] }: { files?: Record<string, string>; after?: Stack[] } = {},
): Stack {
  const services = Object.entries(mounts).map(
    ([name, list]) => `  ${name}: {image: a, volumes: [${list}]}\n`,
  );
  const named = Object.values(mounts).some((list) => list.startsWith('data:')) ? 'volumes: {data: }' : '';
  const existing = {
    volumes: [],
    services: after.flatMap((stack) => stack.services.map(({ spec }) => spec)),
  };
  return stackOf(
    { 'compose.yaml': `services:\n${services.join('')}${named}`, ...files },
    { bindsAsVolumes: true, existing },
  );
}

function mountsOf({ services }: Stack): string[] {
  return services.map(({ spec }) => {
    const { Mounts = [], Configs = [] } = spec.TaskTemplate.ContainerSpec!;
    const mounts = Mounts.map(
      ({ Source, Target, ReadOnly, VolumeOptions }) =>
        `${[Source, VolumeOptions?.Subpath].filter(Boolean).join('/')}:${Target}${ReadOnly ? ':ro' : ''}`,
    );
    return [...mounts, ...Configs.map(({ File }) => File?.Name)].join(' ').replace(/-[0-9a-f]{8}/g, '-HASH');
  });
}

describe('--binds-as-volumes', () => {
  it('keeps binds that shared files in one volume', () => {
    expect(
      mountsOf(convert({ nginx: './media/:/n:ro', app: './media:/a', thumbs: './media/small:/t:ro' })),
    ).to.deep.equal(['shop_media:/n:ro', 'shop_media:/a', 'shop_media/small:/t:ro']);
    expect(
      mountsOf(
        convert(
          { app: './data/uploads:/a', backup: './data:/b:ro' },
          { files: { 'data/uploads/a.png': 'x' } },
        ),
      ),
    ).to.deep.equal(['shop_data/uploads:/a', 'shop_data:/b:ro']);
    expect(
      mountsOf(
        convert({ app: './site/uploads:/a', nginx: './site:/n:ro' }, { files: { 'site/index.html': 'x' } }),
      ),
    ).to.deep.equal(['shop_site-uploads:/a', 'shop_site-uploads:/n/uploads:ro /n/index.html']);
  });

  it('gives unrelated paths separate volumes', () => {
    const { services } = convert({
      a: 'data:/a',
      b: './data:/a',
      c: '../data:/a',
      d: './x/y:/a',
      e: './x-y:/a',
    });
    expect(
      new Set(services.map(({ spec }) => spec.TaskTemplate.ContainerSpec?.Mounts?.[0]?.Source)).size,
    ).to.equal(5);
    expect(() =>
      convert({ app: './data:/a', db: 'data:/d' }, { after: [convert({ app: './data:/a' })] }),
    ).to.throw('shop_data already holds the data of ./data');
  });

  it('leaves data in its volume when other mounts come and go', () => {
    const [alone, both] = [
      { app: './data/uploads:/a' },
      { app: './data/uploads:/a', backup: './data:/b:ro' },
    ];
    expect(mountsOf(convert(both, { after: [convert(alone)] }))).to.deep.equal([
      'shop_data-uploads:/a',
      'shop_data:/b:ro shop_data-uploads:/b/uploads:ro',
    ]);
    expect(mountsOf(convert(alone, { after: [convert(both)] }))).to.deep.equal(['shop_data/uploads:/a']);
    expect(
      mountsOf(convert({ app: './data:/a' }, { after: [convert({ app: './data:/a', db: 'data:/d' })] })),
    ).to.deep.equal(['shop_data-HASH:/a']);
    expect(
      mountsOf(convert({ app: './x:/a' }, { files: { 'x/a.sh': 'x' }, after: [convert({ app: './x:/a' })] })),
    ).to.deep.equal(['shop_x:/a']);
  });

  it('keeps the volumes of 0.4.0, which converted each bind separately', () => {
    const mounts = { app: './data:/a', db: 'data:/d', worker: './data/uploads:/w' };
    const after = Object.entries(mounts).map(([name, list]) => convert({ [name]: list }));
    const stack = convert(mounts, { after });
    expect(mountsOf(stack)).to.deep.equal(['shop_data:/a', 'shop_data:/d', 'shop_data-uploads:/w']);
    const renamed = { web: mounts.app, postgres: mounts.db, worker: mounts.worker };
    expect(mountsOf(convert(renamed, { after }))).to.deep.equal(mountsOf(stack));
    expect(warningsOf(stack).join()).to.include('does not show ./data/uploads').and.include('They stay one');
  });

  it('does not cover files in a volume of 0.4.0 with another volume of the same service', () => {
    const before = convert({ app: './data:/a, ./data-up:/u' });
    const stack = convert({ app: './data:/a, ./data/up:/u' }, { after: [before] });
    expect(mountsOf(stack)).to.deep.equal(['shop_data:/a shop_data-up:/u']);
    const second = convert({ app: './data:/a, ./data/up:/u', next: './data:/n' }, { after: [before] });
    expect(warningsOf(second).join()).to.include('/n/up shows the separate volume shop_data-up');
  });

  it("does not replace a large site's code with an empty volume", () => {
    const files = Object.fromEntries(Array.from({ length: 101 }, (_, index) => [`web/${index}.png`, 'x']));
    const mounts = { php: './web:/web', nginx: './web:/web:ro' };
    expect(mountsOf(convert(mounts, { files }))).to.deep.equal(['shop_web:/web', 'shop_web:/web:ro']);
    expect(() => convert(mounts, { files: { ...files, 'web/index.php': 'x' } })).to.throw(
      'Copy it into an image',
    );
  });

  it('copies files that the program edits into the volume, and keeps sending settings and scripts', () => {
    const files = {
      'config/app.yaml': 'x',
      'db.sqlite3': 'x',
      'nginx.conf': 'x',
      'init/1.sql': 'x',
      'app.toml': 'x',
      'data/a.conf': 'x',
    };
    const mounts = {
      a: './config:/config',
      b: './db.sqlite3:/db',
      c: './nginx.conf:/n, ./init:/i',
      d: './app.toml:/t:rw',
      e: './data:/d, ./data/a.conf:/a:ro',
    };
    expect(mountsOf(convert(mounts, { files }))).to.deep.equal([
      'shop_config:/config /.enxame-first-files/shop_config/app.yaml',
      'shop_db.sqlite3/db.sqlite3:/db /.enxame-first-files/shop_db.sqlite3/db.sqlite3',
      '/i/1.sql /n',
      'shop_app.toml/app.toml:/t /.enxame-first-files/shop_app.toml/app.toml',
      'shop_data:/d /a',
    ]);
    expect(() => convert({ a: './Caddyfile:/etc/caddy/Caddyfile' })).to.throw('./Caddyfile does not exist');
  });
});
