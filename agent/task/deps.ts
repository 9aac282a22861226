// The dependencies of a task's container, in addition to those of every container.

import type { RecordSink } from "../../proto/model/redis/sink.ts";
import type { ContainerDeps } from "../container/deps.ts";
import type { ContainerEngine } from "../engine/engine.ts";
import type { PortProbe } from "../network/routed-ports/probe.ts";
import type { CapsuleStore } from "./capsule-store.ts";
import type { TemplateNode } from "../../proto/model/task/template-context.ts";
import type { LogShipper } from "./shipping/shipper.ts";

export interface TaskDeps extends ContainerDeps {
  readonly capsules: Pick<CapsuleStore, "put" | "read">;
  readonly portProbe: (taskId: string) => Pick<PortProbe, "check">;
  /** Returns the VOLUME paths of a stored image, for a container that an earlier daemon created. */
  readonly volumesOfImage?: (imageId: string) => Promise<readonly string[]>;
  /** Resolves once the leader knows what this node now has at the host paths that services use. */
  readonly untilPathsReported?: (signal: AbortSignal) => Promise<void>;
  readonly redis?: RecordSink;
  readonly shipper?: LogShipper;
  /** Makes the container visible alongside the node's other containers. */
  readonly engine?: Pick<ContainerEngine, "show">;
  /** The node's values for templates. */
  readonly node: TemplateNode;
}
