/** `pre_start` hooks, and Uncloud's `x-pre_deploy`: each becomes a job that must succeed before its service is deployed. */
import { hookNameOf, type ContainerSpec, type ServiceSpec } from '#libs/model';
import { environmentOf } from './container.js';
import { compact, type Field } from './field.js';
import { imageOf } from './image.js';
import type { Resources } from './resources.js';
import { isPerNode, mountedDataOf, pinLabelOf } from './service-data.js';
import { imageLabel, type StackService } from './stack.js';

/** Returns the jobs in their order, followed by the service. */
export function withHooks(owner: StackService, service: Field, resources: Resources): StackService[] {
  const hooks = [...service.get('pre_start').children(), service.get('x-pre_deploy')].filter(
    ({ isSet }) => isSet,
  );
  let { after } = owner;
  const jobs = hooks.map((hook, index): StackService => {
    const key = hookNameOf(owner.key, index);
    const job = {
      key,
      at: hook.at,
      spec: jobOf(hook, service, owner.spec, resources.serviceName(key), resources),
      after,
    };
    after = [{ key, isRequired: true }];
    return job;
  });
  return [...jobs, { ...owner, after }];
}

/** A migration that misses the service's data still completes, so nothing else would tell. */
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

/** The job has the service's mounts, networks, secrets and placement, but not its names, ports and routes. */
function jobOf(
  hook: Field,
  service: Field,
  owner: ServiceSpec,
  name: string,
  resources: Resources,
): ServiceSpec {
  const { TaskTemplate: template } = owner;
  const container = template.ContainerSpec as ContainerSpec;
  const image = hook.get('image');
  if (hook.get('per_replica').flag())
    hook.get('per_replica').ignore('the hook runs once for the service, not once per replica');
  for (const warning of unseenDataOf(owner)) hook.warn(warning);
  const ContainerSpec = compact({
    ...container,
    Image: image.isSet ? imageOf(image) : container.Image,
    Command: undefined,
    Args: hook.get('command').texts(),
    Env: environmentOf([...service.get('environment').children(), ...hook.get('environment').children()]),
    User: hook.get('user').text() ?? container.User,
    Dir: hook.get('working_dir').text() ?? container.Dir,
    Healthcheck: { Test: ['NONE'] },
  });
  return {
    Name: name,
    Labels: resources.labels({
      ...pinLabelOf(owner),
      [imageLabel]: image.text() ?? owner.Labels?.[imageLabel] ?? '',
    }),
    TaskTemplate: {
      ...template,
      ContainerSpec,
      RestartPolicy: { Condition: 'none' },
      Networks: template.Networks?.map(({ Aliases: _aliases, ...network }) => network),
    },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    EndpointSpec: {},
  };
}
