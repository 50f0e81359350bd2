/** An implementation of Go's text/template, for the templates in Docker services, secrets and configs. Does no I/O. */
export { fillTemplate, type TemplateInput } from './evaluate.js';
export type { TemplateFunction } from './functions.js';
export {
  checkTemplate,
  expandTemplate,
  type PayloadFunctions,
  type TemplateContext,
} from './service-template.js';
export { Struct, type Value } from './values.js';
