/** `pre_start` hooks, and Uncloud's `x-pre_deploy`: each becomes a job that must succeed before its service is deployed. */
import { hookNameOf, type ServiceSpec } from '#libs/model';
import { containerOf } from './container.js';
import { logDriverOf, placementOf, resourcesOf } from './deploy-section.js';
import { networksOf } from './endpoints.js';
import { compact, type Field } from './field.js';
import { imageOf } from './image.js';
import { isPerNode, mountedDataOf, pinLabelOf } from './service-data.js';
import { imageLabel, type StackService } from './stack.js';
import type { MountContext } from './mounts.js';

/** Returns the service's hooks. The loader has merged each over the service. */
export function hooksOf(service: Field): Field[] {
  return [...service.get('pre_start').children(), service.get('x-pre_deploy')]
    .filter(({ isSet }) => isSet)
    .map((hook) => hook.asHookOf(service));
}

/** Returns the jobs in their order, followed by the service. */
export function withHooks(
  owner: StackService,
  hooks: readonly Field[],
  context: MountContext,
): StackService[] {
  let { after } = owner;
  const jobs = hooks.map((hook, index): StackService => {
    const key = hookNameOf(owner.key, index);
    const job = {
      key,
      at: hook.at,
      spec: jobOf(hook, owner.spec, context.resources.serviceName(key), context),
      after,
    };
    after = [{ key, isRequired: true }];
    return job;
  });
  return [...jobs, { ...owner, after }];
}

/** Warns of data that the hook does not see. A migration that misses it still completes, so nothing else would tell. */
function unseenDataOf(owner: ServiceSpec): string[] {
  const data = mountedDataOf(owner);
  const template = data.find(({ name }) => /\{\{.*\.(Task|Service|Node)\b/.test(name));
  const copied = isPerNode(owner) && data.find(({ kind, isWritable }) => kind === 'volume' && isWritable);
  return [
    data.some(({ kind }) => kind === 'anonymous') &&
      "the hook does not share the service's anonymous volumes, and gets new ones. Name the volumes that it needs",
    template &&
      `the hook runs once, as a job of its own, so ${template.name} does not give it each replica's data. Migrate that data when the service starts`,
    copied &&
      `the hook runs once, so it sees only one node's copy of volume ${copied.name}. Migrate the other copies when the service starts`,
  ].flatMap((warning) => warning || []);
}

/** The job has the service's settings, but not its names, ports and routes. */
function jobOf(hook: Field, owner: ServiceSpec, name: string, context: MountContext): ServiceSpec {
  const { resources } = context;
  const image = hook.get('image');
  const written = image.text() ?? owner.Labels?.[imageLabel] ?? '';
  if (hook.get('per_replica').flag())
    hook.get('per_replica').ignore('the hook runs once for the service, not once per replica');
  for (const warning of unseenDataOf(owner)) hook.warn(warning);
  const spec: ServiceSpec = {
    Name: name,
    TaskTemplate: compact({
      ContainerSpec: {
        ...containerOf(hook, imageOf(image, written), context),
        Healthcheck: { Test: ['NONE'] },
      },
      Resources: resourcesOf(hook),
      RestartPolicy: { Condition: 'none' },
      Placement: placementOf(hook),
      Networks: networksOf(hook, resources).map(({ Aliases: _aliases, ...network }) => network),
      LogDriver: logDriverOf(hook),
    }),
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    EndpointSpec: {},
  };
  for (const key of ['build', 'deploy', 'pull_policy']) hook.get(key).skip();
  hook.warnOfUnread();
  return {
    ...spec,
    Labels: resources.labels({
      ...pinLabelOf({ ...owner, TaskTemplate: spec.TaskTemplate }),
      [imageLabel]: written,
    }),
  };
}
