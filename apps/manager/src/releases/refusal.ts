import { EnxameError } from '#libs/model';

/** Returns the error for a request that is valid, but that the cluster's state does not allow now. */
export const refusal = (message: string): EnxameError => new EnxameError('failed-precondition', message);
