/**
 * Templates in services: env, hostname, mount sources, and the data of secrets and configs. The field names are
 * SwarmKit's (`template/context.go`).
 */
import { fillTemplate } from './evaluate.js';
import type { TemplateFunction } from './functions.js';
import { Struct, textOf } from './values.js';

export interface TemplateContext {
  service: { id: string; name: string; labels: Readonly<Record<string, string>> };
  node: { id: string; hostname: string; os: string; architecture: string };
  /** In a global service, where tasks have no slot, `slot` is the node's id. */
  task: { id: string; name: string; slot: string };
}

/** Extra functions that are available in the data of secrets and configs. */
export type PayloadFunctions = Readonly<Record<'secret' | 'config' | 'env', (name: string) => string>>;

const anyContext: TemplateContext = {
  service: { id: '', name: '', labels: {} },
  node: { id: '', hostname: '', os: '', architecture: '' },
  task: { id: '', name: '', slot: '' },
};

/** Throws if the template is invalid. It is evaluated with an empty context, which stands in for any task. */
export function checkTemplate(text: string): void {
  expandTemplate(text, anyContext);
}

/** Throws `invalid-argument` with the line, column and reason. */
export function expandTemplate(text: string, context: TemplateContext, payloads?: PayloadFunctions): string {
  const { service, node, task } = context;
  const data = new Struct({
    Service: new Struct({
      ID: service.id,
      Name: service.name,
      Labels: new Map(Object.entries(service.labels)),
    }),
    Node: new Struct({
      ID: node.id,
      Hostname: node.hostname,
      Platform: new Struct({ Architecture: node.architecture, OS: node.os }),
    }),
    Task: new Struct({ ID: task.id, Name: task.name, Slot: task.slot }),
  });
  const functions: Record<string, TemplateFunction> = {};
  for (const [name, read] of Object.entries(payloads ?? {})) {
    functions[name] = (wanted = null) => read(textOf(wanted));
  }
  return fillTemplate(text, { data, functions });
}
