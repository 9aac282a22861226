// The dependencies of a task's container, in addition to those of every container.

import type { Archive } from "../../proto/model/archive.ts";
import type { ContainerParts } from "../container/parts.ts";
import type { ContainerEngine } from "../engine/engine.ts";
import type { CapsuleFolder } from "./capsules.ts";
import type { NodeFacts } from "../../proto/model/task-facts.ts";
import type { LogShipper } from "./shipping/shipper.ts";

export interface TaskParts extends ContainerParts {
  readonly capsules: Pick<CapsuleFolder, "put" | "read">;
  readonly archive?: Archive;
  readonly shipper?: LogShipper;
  /** Makes the container visible alongside the node's other containers. */
  readonly engine?: Pick<ContainerEngine, "show">;
  /** The node's values for templates. */
  readonly node: NodeFacts;
}
