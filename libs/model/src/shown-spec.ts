/**
 * Fills in the fields that Docker always shows in a service's spec, because clients rely on them (`ForceUpdate + 1`).
 * Specs are stored as they were written, so two specs that differ only in these fields count as equal. Source: the
 * Engine API's Go types, whose non-pointer fields are serialized with their zero values.
 */
import { restartDefaults, updateDefaults } from './defaults.js';
import type {
  ContainerSpec,
  EndpointSpec,
  PortConfig,
  Privileges,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from './docker-spec.js';

export function shownTaskSpec(task: Readonly<TaskSpec>): TaskSpec {
  const { ContainerSpec: container, RestartPolicy: restart } = task;
  return {
    ...task,
    ...(container && { ContainerSpec: shownContainerSpec(container) }),
    ...(restart && {
      RestartPolicy: {
        ...restart,
        Condition: restart.Condition || restartDefaults.Condition,
        MaxAttempts: restart.MaxAttempts ?? restartDefaults.MaxAttempts,
      },
    }),
    ForceUpdate: task.ForceUpdate ?? 0,
    Runtime: task.Runtime || 'container',
  };
}

function shownContainerSpec(container: Readonly<ContainerSpec>): ContainerSpec {
  const { Privileges: privileges, Ulimits: ulimits } = container;
  return {
    ...container,
    Isolation: container.Isolation || 'default',
    ...(privileges && { Privileges: shownPrivileges(privileges) }),
    ...(ulimits && { Ulimits: ulimits.map((ulimit) => ({ ...noUlimit, ...ulimit })) }),
  };
}

const noUlimit = { Soft: 0, Hard: 0 };
const noContext = { Disable: false, User: '', Role: '', Type: '', Level: '' };

function shownPrivileges(privileges: Readonly<Privileges>): Privileges {
  const { SELinuxContext: context, Seccomp: seccomp, AppArmor: appArmor } = privileges;
  return {
    CredentialSpec: null,
    ...privileges,
    SELinuxContext: context ? { ...noContext, ...context } : null,
    ...(seccomp && { Seccomp: { ...seccomp, Mode: seccomp.Mode || 'default' } }),
    ...(appArmor && { AppArmor: { Mode: appArmor.Mode || 'default' } }),
    NoNewPrivileges: privileges.NoNewPrivileges ?? false,
  };
}

export function shownServiceSpec(spec: Readonly<ServiceSpec>): ServiceSpec {
  const { UpdateConfig: update, RollbackConfig: rollback, EndpointSpec: endpoint } = spec;
  return {
    ...spec,
    Labels: spec.Labels ?? {},
    TaskTemplate: shownTaskSpec(spec.TaskTemplate),
    ...(update && { UpdateConfig: shownUpdateConfig(update) }),
    ...(rollback && { RollbackConfig: shownUpdateConfig(rollback) }),
    ...(endpoint && { EndpointSpec: shownEndpointSpec(endpoint) }),
  };
}

function shownUpdateConfig(config: Readonly<UpdateConfig>): UpdateConfig {
  return {
    ...config,
    Parallelism: config.Parallelism ?? updateDefaults.Parallelism,
    FailureAction: config.FailureAction || updateDefaults.FailureAction,
    MaxFailureRatio: config.MaxFailureRatio ?? updateDefaults.MaxFailureRatio,
    Order: config.Order || updateDefaults.Order,
  };
}

export function shownEndpointSpec(endpoint: Readonly<EndpointSpec>): EndpointSpec {
  return {
    ...endpoint,
    Mode: endpoint.Mode || 'vip',
    ...(endpoint.Ports && { Ports: endpoint.Ports.map(shownPort) }),
  };
}

function shownPort(port: Readonly<PortConfig>): PortConfig {
  return { ...port, Protocol: port.Protocol ?? 'tcp', PublishMode: port.PublishMode ?? 'ingress' };
}
