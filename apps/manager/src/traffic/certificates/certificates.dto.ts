import { ArrayMaxSize, Matches, MaxLength } from 'class-validator';
import { Field } from '../../api/routing/index.js';

export class GatewayCaQueryDto {
  @Field(['string'], {
    optional: true,
    description: 'Limit the certificate to these domains and the names below them',
  })
  @ArrayMaxSize(100)
  @Matches(/^(?=.{1,253}$)[a-z\d-]+(\.[a-z\d-]+)*$/, {
    each: true,
    message: 'must be a domain in lower case, such as internal or shop.example.com',
  })
  domain?: string[];
}

export class GatewayCaDto {
  @Field('string', { description: "The gateway CA's certificate, in PEM format" }) certificate!: string;
}

export class SetAcmeDto {
  // lego uses the address as a file name.
  @Matches(/^[\w%+][\w%+.'-]{0,63}@[A-Za-z0-9-][A-Za-z0-9.-]{0,180}$/, {
    message: 'must be one email address, such as ops@example.com',
  })
  @Field('string', { description: 'The contact address for the ACME account' })
  email!: string;
  @MaxLength(1_000)
  @Field('string', {
    optional: true,
    description: "The URL of the CA's ACME directory. Defaults to Let's Encrypt",
  })
  directory?: string;
  @MaxLength(1_000_000)
  @Field('string', {
    optional: true,
    description: 'PEM certificates to trust when connecting to the ACME directory',
  })
  ca?: string;
  @Field('string', {
    optional: true,
    description: "The DNS server used to check host names, as IP[:PORT]. Defaults to the leader's DNS server",
  })
  resolver?: string;
  @Matches(/^[a-z0-9][a-z0-9-]{0,39}$/, {
    message: 'must be the code of a provider from "lego dnshelp", such as cloudflare',
  })
  @Field('string', {
    optional: true,
    description:
      'The DNS provider for DNS-01 challenges, as a code from `lego dnshelp`, such as `cloudflare`',
  })
  dnsProvider?: string;
  @Field('labels', {
    optional: true,
    description: "The DNS provider's environment variables. They cannot be read back",
  })
  dnsCredentials?: Record<string, string>;
  @MaxLength(1_000)
  @Field('string', { optional: true, description: 'The key ID for external account binding' })
  eabKeyId?: string;
  @MaxLength(1_000)
  @Field('string', {
    optional: true,
    description: 'The HMAC key for external account binding, in base64. It is used once and not stored',
  })
  eabHmacKey?: string;
  @Field('boolean', {
    optional: true,
    description:
      'Allows a CA that browsers may not trust to replace valid certificates. Without it, such a change returns 409',
  })
  replaceCertificates?: boolean;
}

export class AcmeDto {
  @Field('boolean') enabled!: boolean;
  @Field('string', { optional: true }) email?: string;
  @Field('string', { optional: true }) directory?: string;
  @Field('string', { optional: true }) resolver?: string;
  @Field('string', { optional: true }) dnsProvider?: string;
}

export class UpdatedAcmeDto extends AcmeDto {
  @Field('string', {
    optional: true,
    description: 'The URL of the terms of service that the account has accepted',
  })
  termsOfService?: string;
  @Field(['string']) warnings!: string[];
}

export class RetryOrdersDto {
  @MaxLength(300)
  @Field('string', { optional: true, description: 'Defaults to every host name whose order has failed' })
  host?: string;
}

export class RetriedOrdersDto {
  @Field(['string']) hosts!: string[];
}

export class ImportCertificateDto {
  @Field('string', { description: 'The certificate, its intermediates and its private key, in PEM format' })
  pem!: string;
}

export class ImportedCertificateDto {
  @Field('string', {
    description:
      '`imported`, `kept` (the cluster has a certificate that is as good) or `skipped` (expired, or from a staging CA)',
  })
  outcome!: 'imported' | 'kept' | 'skipped';
  @Field('string', { optional: true, description: 'Why it was not imported' }) reason?: string;
  @Field(['string'], { description: 'The host names that it was stored for' }) names!: string[];
  @Field(['string']) warnings!: string[];
}
