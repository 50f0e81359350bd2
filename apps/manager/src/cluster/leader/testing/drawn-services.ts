/** Random services. Their labels come from the declarations, so a new label joins the simulation by being declared. */
import { declaredLabels, type Label, type Mount, type ServiceSpec, type UpdateConfig } from '#libs/model';
import type { SeededRandom } from '#libs/sim';

type Labels = Record<string, string>;

const second = 1_000_000_000;

/** `favoured` labels are nearly always drawn, which gives a service a main feature. */
export function drawLabels(random: SeededRandom, favoured: readonly Label[]): Labels {
  const labels: Labels = {};
  const add = ({ name, samples, needs }: Label): void => {
    labels[name] ??= random.pick(samples);
    const needed = declaredLabels.find((each) => each.name === needs);
    if (needed !== undefined) add(needed);
  };
  for (const label of declaredLabels) {
    const usual = label.needs === undefined ? 0.12 : label.needs in labels ? 0.4 : 0.02;
    if (random.chance(favoured.includes(label) ? 0.95 : usual)) add(label);
  }
  return labels;
}

export function drawService(random: SeededRandom, name: string, favoured: readonly Label[]): ServiceSpec {
  return {
    Name: name,
    Labels: drawLabels(random, favoured),
    Mode: random.chance(0.15) ? { Global: {} } : { Replicated: { Replicas: 1 + random.below(3) } },
    TaskTemplate: {
      ContainerSpec: { Image: 'demo:1', Mounts: drawMounts(random, name) },
      RestartPolicy: {
        Condition: random.pick(['any', 'any', 'on-failure', 'none'] as const),
        Delay: random.pick([5, 20]) * second,
      },
      Resources: { Limits: { MemoryBytes: 2 ** 26 } },
    },
    UpdateConfig: { ...drawUpdateConfig(random), FailureAction: random.pick(['pause', 'rollback'] as const) },
    RollbackConfig: drawUpdateConfig(random),
  };
}

function drawUpdateConfig(random: SeededRandom): UpdateConfig {
  return {
    Parallelism: random.below(3),
    Order: random.pick(['stop-first', 'start-first'] as const),
    Delay: random.below(3) * second,
    Monitor: (1 + random.below(5)) * second,
  };
}

function drawMounts(random: SeededRandom, name: string): Mount[] {
  const Source = random.pick([name, `${name}-{{.Task.Slot}}`]);
  return random.chance(0.2) ? [{ Type: 'volume', Source, Target: '/data' }] : [];
}

export function withImage(spec: ServiceSpec, Image: string): ServiceSpec {
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Image };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}
