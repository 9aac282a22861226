// What a manager gives to the services that run while it is the leader.

import type { Store } from "../../persistence/store/store.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import type { History } from "../../features/history/types.ts";
import type { RecordSink } from "../../../proto/model/redis/sink.ts";
import type { Alerts } from "../../features/alerts/alerts.ts";
import type { outside } from "../../features/certificates/outside.ts";
import type { VerifyImage } from "../../../proto/model/users/images.ts";
import type { ExchangeNonce } from "../../mechanisms/ca/tunnel-probe.ts";
import type { QueryTag } from "../../../proto/model/image/tag-query.ts";
import type { Repositories } from "../../../proto/model/volume/repository.ts";
import type { ImageExporter } from "../../../proto/model/image/backup.ts";
import type { Audit } from "../../lifecycle/stacks/expiry-audit.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { HostProbe } from "../../mechanisms/dispatcher/liveness/host-watch.ts";
import type { LockProbe } from "../../mechanisms/dispatcher/liveness/locked-managers.ts";
import type { ResponsiveHosts } from "../../mechanisms/dispatcher/liveness/responsive-hosts.ts";
import type { Probe } from "../../lifecycle/membership/handlers.ts";
import type { StallSource } from "../../operations/stall-clock.ts";

export interface LeaderServicesOptions {
  readonly term: number;
  readonly store: Store;
  readonly log: GroupLog;
  readonly history: History;
  /** This node's connection to the cluster's Redis. */
  readonly redis?: RecordSink | undefined;
  readonly alerts?: Alerts | undefined;
  readonly acme?: ReturnType<typeof outside> | undefined;
  readonly verifyImage?: VerifyImage | undefined;
  readonly exchangeNonce?: ExchangeNonce | undefined;
  readonly queryTag?: QueryTag | undefined;
  readonly repositories?: Repositories | undefined;
  readonly imageExporter?: ImageExporter | undefined;
  readonly audit?: Audit | undefined;
  readonly clock: Clock;
  readonly stallClock: StallSource;
  readonly random: Random;
  readonly logger: Logger;
  /** If true, a pass that throws stops the manager. */
  readonly strict: boolean;
  readonly probe: Probe;
  /** If unset, only heartbeats detect dead nodes. */
  readonly probeHost?: HostProbe;
  readonly responsiveHosts?: ResponsiveHosts | undefined;
  readonly probeLock?: LockProbe | undefined;
  /** host:port where other nodes reach this manager. Defaults to the address in the log. */
  readonly advertiseAddr?: string;
}
