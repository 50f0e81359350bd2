/** A service's `build` section. */
import { compact, type Field } from './field.js';
import { projectPath } from './project-files.js';
import type { Resources } from './resources.js';
import type { Build } from './stack.js';

export function buildOf(service: Field, resources: Resources): Build | undefined {
  const build = service.get('build');
  if (!build.isSet) return undefined;
  for (const key of ['secrets', 'ssh', 'additional_contexts']) {
    if (build.get(key).children().length > 0)
      build
        .get(key)
        .fail(
          '"enxame deploy" cannot build with this option. Run "docker compose build" while Docker is connected to the cluster, then deploy with --no-build',
        );
  }
  const context = build.get('context');
  const isRemote = /^(https?:\/\/|git@|(git|ssh):\/\/)/.test(context.required());
  const platforms = build.get('platforms');
  if (platforms.texts().length > 1) platforms.ignore("the image is built for the manager's platform only");
  const json = (field: Field): string | undefined => {
    const given = field.children().filter(({ isSet }) => isSet);
    return given.length === 0
      ? undefined
      : JSON.stringify(Object.fromEntries(given.map((each) => [each.key, each.text() ?? ''])));
  };
  const options = compact({
    buildargs: json(build.get('args')),
    labels: json(build.get('labels')),
    target: build.get('target').text(),
    networkmode: build.get('network').text(),
    shmsize: build.get('shm_size').bytes()?.toString(),
    extrahosts: build.get('extra_hosts').texts().join(',').replaceAll('=', ':') || undefined,
    nocache: build.get('no_cache').flag() ? '1' : undefined,
    pull: build.get('pull').flag() ? '1' : undefined,
    platform:
      service.get('platform').text() ?? (platforms.texts().length === 1 ? platforms.texts()[0] : undefined),
  });
  return {
    at: build.at,
    title: isRemote ? context.required().replace(/\/\/[^/]*@/, '//') : projectPath(context.path(), resources),
    context: isRemote ? context.required() : context.path(),
    isRemote,
    dockerfile: build.get('dockerfile').text() ?? 'Dockerfile',
    dockerfileText: build.get('dockerfile_inline').text(),
    tags: build.get('tags').texts(),
    options: options as Record<string, string>,
  };
}
