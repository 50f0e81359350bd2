/** Certificates for the gateway: from the cluster's own CA, from an ACME CA, and from users' secrets. */
import { Module } from '@nestjs/common';
import { CertificateLoop } from './certificate-loop.js';
import { CertificatesController } from './certificates.controller.js';

@Module({ controllers: [CertificatesController], providers: [CertificateLoop] })
export class CertificatesModule {}
