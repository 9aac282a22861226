// The versions of a stack's files that the managers store, and their limits.

import type { Meta } from "../../gen/objects.ts";
import {
  type StackVersion,
  StackVersion_Omission as Omission,
  StackVersion_Outcome as Outcome,
} from "../../gen/stack-versions.ts";

export { Omission, Outcome };

export type NormalizedStackVersion = StackVersion & { readonly meta: Meta };

export const STORED_BYTES_MAX: Readonly<Record<"source" | "stack" | "deployer" | "cluster", number>> = {
  source: 256 * 1_024,
  stack: 1_048_576,
  deployer: 8 * 1_048_576,
  cluster: 32 * 1_048_576,
};

export const OMISSION_TEXTS: Readonly<Partial<Record<Omission, string>>> = {
  [Omission.NOT_SENT]: "it was deployed by Docker's client or by an older release",
  [Omission.TOO_LARGE]: "the files are larger than 256 KiB",
  [Omission.CLUSTER_FULL]: "the cluster's 32 MiB for stack files, or the deployer's 8 MiB, are in use",
  [Omission.NOT_IN_BACKUP]: "the cluster was restored from a backup without secrets",
};
