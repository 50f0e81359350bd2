/** Short service names: in the directory of the Compose project `shop`, `web` means `shop_web`. */
import { apiClient } from './api.js';
import { warn } from './output.js';

export interface CurrentProject {
  name: string;
  /** The services' short names. */
  services: string[];
}

/** The project that `enxame deploy` would find. Undefined if there is none, or if its files are broken. */
export async function currentProject(workingDirectory = process.cwd()): Promise<CurrentProject | undefined> {
  const { ComposeError, outlineProject } = await import('#libs/compose');
  const { diskFiles } = await import('./deploy/read-project.js');
  const environment = new Map(Object.entries(process.env as Record<string, string>));
  try {
    return outlineProject(diskFiles, { workingDirectory, environment });
  } catch (error) {
    if (error instanceof ComposeError) return undefined;
    throw error;
  }
}

/**
 * Returns the full name of a project's service. If a deployed service has exactly the given name, it wins, so that a
 * script or a suggested command means the same in every directory.
 */
export function chooseName(name: string, project: CurrentProject, deployed: readonly string[]): string {
  const full = `${project.name}_${name}`;
  return !deployed.includes(name) && (deployed.includes(full) || project.services.includes(name))
    ? full
    : name;
}

/** Expands a short service name to its full name. Returns any other name unchanged. */
export async function fullServiceName(name: string): Promise<string> {
  const project = await currentProject();
  if (project === undefined) return name;
  const full = `${project.name}_${name}`;
  const services = await apiClient().json<{ Spec: { Name: string } }[]>('GET', '/services', {
    query: { filters: JSON.stringify({ name: [name, full] }) },
  });
  const deployed = services.map(({ Spec }) => Spec.Name);
  if (deployed.includes(name) && deployed.includes(full))
    warn(`using the service ${name}. For this project's service, write ${full}`);
  return chooseName(name, project, deployed);
}

/** Wraps the action of a command whose first argument is a service, to expand a short name. */
export function withFullName<Rest extends unknown[]>(
  action: (service: string, ...rest: Rest) => Promise<void>,
): (service: string, ...rest: Rest) => Promise<void> {
  // The service is undefined if it is optional and was left out.
  return async (service, ...rest) => action(service && (await fullServiceName(service)), ...rest);
}
