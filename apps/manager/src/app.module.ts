/** The manager's features: one directory and one module each. */
import { Module } from '@nestjs/common';
import { AlertsModule } from './alerts/alerts.module.js';
import { AutoscalingModule } from './autoscaling/autoscaling.module.js';
import { BackupModule } from './backup/backup.module.js';
import { CertificatesModule } from './certificates/certificates.module.js';
import { ChangesModule } from './changes/changes.module.js';
import { CommandsModule } from './commands/commands.module.js';
import { CronModule } from './cron/cron.module.js';
import { DashboardModule } from './dashboard/dashboard.module.js';
import { DeploymentsModule } from './deployments/deployments.module.js';
import { EventsModule } from './events/events.module.js';
import { FeaturesModule } from './features/features.module.js';
import { GatewayModule } from './gateway/gateway.module.js';
import { HealthModule } from './health/health.module.js';
import { LogsModule } from './logs/logs.module.js';
import { NetworksModule } from './networks/networks.module.js';
import { NodesModule } from './nodes/nodes.module.js';
import { OpenApiModule } from './openapi/openapi.module.js';
import { PlacementModule } from './placement/placement.module.js';
import { RolloutsModule } from './rollouts/rollouts.module.js';
import { SecretsAndConfigsModule } from './secrets-and-configs/secrets-and-configs.module.js';
import { ServicesModule } from './services/services.module.js';
import { StatsModule } from './stats/stats.module.js';
import { SwarmModule } from './swarm/swarm.module.js';
import { TasksModule } from './tasks/tasks.module.js';
import { TokensModule } from './tokens/tokens.module.js';
import { StandbysModule } from './standbys/standbys.module.js';
import { VolumeBackupsModule } from './volume-backups/volume-backups.module.js';
import { VolumesModule } from './volumes/volumes.module.js';
import { WhyModule } from './why/why.module.js';

@Module({
  imports: [
    AlertsModule,
    AutoscalingModule,
    BackupModule,
    CertificatesModule,
    ChangesModule,
    CommandsModule,
    CronModule,
    DashboardModule,
    DeploymentsModule,
    EventsModule,
    FeaturesModule,
    GatewayModule,
    HealthModule,
    LogsModule,
    NetworksModule,
    NodesModule,
    OpenApiModule,
    PlacementModule,
    SecretsAndConfigsModule,
    ServicesModule,
    RolloutsModule,
    StatsModule,
    SwarmModule,
    TasksModule,
    TokensModule,
    StandbysModule,
    VolumeBackupsModule,
    VolumesModule,
    WhyModule,
  ],
})
export class AppModule {}
