// The request, progress and result of `addNode`, and the check of its addresses.

import { invalid } from "../../../../../proto/base/errors.ts";
import type { NodeRole, NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";

export interface AddNodeRequest {
  /** [USER@]HOST or ssh://[USER@]HOST[:PORT]. The user is root, or has sudo without a password. */
  readonly host: string;
  /** The path of the .deb, .rpm or .tar.gz file to install, unless the host already has tsswarm. */
  readonly package?: string | undefined;
  /** Default: worker. */
  readonly role?: NodeRole | undefined;
  /** Default: active. */
  readonly availability?: NodeSpec_Availability | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly advertiseAddr?: string | undefined;
  readonly listenAddr?: string | undefined;
  readonly dataPathAddr?: string | undefined;
  /** How long to wait for the node to become ready. Default: 2 minutes. */
  readonly timeoutMs?: number | undefined;
  /** The environment of the ssh process, which finds its agent there. `connect` passes its own `env`. */
  readonly credentialEnv?: Readonly<Record<string, string | undefined>> | undefined;
}

export const ADD_STEP_TITLES = {
  cluster: "Checking the cluster",
  inspect: "Checking the host",
  token: "Creating a join token",
  upload: "Uploading the package",
  install: "Installing the package",
  start: "Starting the daemon",
  doctor: "Running doctor",
  join: "Joining the cluster",
  label: "Labeling the node",
  ready: "Waiting for the node",
  network: "Checking the network",
} as const;

export type AddNodeStep = keyof typeof ADD_STEP_TITLES;

/** "step" marks the start of a step, and the other events are results of the current one. */
export type AddNodeProgress =
  | { readonly kind: "step"; readonly step: AddNodeStep }
  | { readonly kind: "installation-found"; readonly version: string; readonly isFinished: boolean }
  | { readonly kind: "uploading"; readonly version: string; readonly architecture: string; readonly sizeBytes: number }
  | { readonly kind: "already-member" | "joined"; readonly nodeId: string };

export interface AddedNode {
  readonly nodeId: string;
  readonly name: string;
  readonly role: NodeRole;
  /** What the network check found out about the node. None of it is a problem. */
  readonly notes: readonly string[];
}

/** Only the host can resolve an interface name, so this checks just the syntax. Throws InvalidArgument. */
export function checkAddress(text: string): void {
  if (!/^[\w.:[\]%@-]{1,300}$/.test(text)) throw invalid("it must be an IP address or an interface name");
}
