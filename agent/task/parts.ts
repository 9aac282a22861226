// What a task's container is made of, beside what every container is.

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
  /** Where people see its container among the others of this machine. */
  readonly engine?: Pick<ContainerEngine, "show">;
  /** This machine, as templates name it. */
  readonly node: NodeFacts;
}
