import { invalidArgument } from '../errors.js';
import { label, type LabelGroup } from './label.js';
import { names } from './values.js';

export const certificate = {
  title: 'Certificates',
  page: '../deploy/https.md',
  labels: {
    secrets: label({
      name: 'enxame.http.certificate',
      summary:
        "The name of the secret that holds your own PEM certificate and key for the service's host names. If the certificate and key are in separate secrets, give both names, separated by a comma.",
      parse: parseSecrets,
      samples: ['shop_tls', 'shop_chain,shop_key'],
      isSensitive: true,
    }),
  },
} satisfies LabelGroup;

function parseSecrets(text: string): readonly string[] {
  if (text.includes('-----BEGIN'))
    throw invalidArgument('store the certificate in a secret, and set this label to the name of the secret');
  return names('secret names', /^[\w.-]{1,64}$/, 3)(text);
}
