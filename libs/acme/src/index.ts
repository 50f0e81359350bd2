/** A client of ACME (RFC 8555) with renewal information (RFC 9773), and DNS-01 through lego. */
export * from './acme-client.js';
export { AcmeError } from './acme-error.js';
export { orderWithLego } from './lego.js';
export { checkLego } from './lego-check.js';
