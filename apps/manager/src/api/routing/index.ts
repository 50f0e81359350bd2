/** The exports that a feature's controllers and DTOs need. */
export * from './access.js';
export { Caller } from './caller.js';
export { Operation, Permission, Raw } from './decorators.js';
export { Field, parseQuery } from './field.js';
export { seesOutput, seesValues, shownTo } from './hidden-values.js';
