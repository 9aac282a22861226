// What the client package has instead of the modules that need a node. bundle.ts lists those modules.

import { preconditionError } from "../../../proto/base/errors.ts";

export const NO_DAEMON_ADVICE = 'Select a cluster with --host or --context: see "tsswarm context --help".';

function needsFullPackage(what: string): never {
  throw preconditionError(
    `${what} needs the full tsswarm package on a Linux host; tsswarm-client only connects to clusters`,
  );
}

export const addLab = (): never => needsFullPackage("tsswarm lab");
export const labSource = (): never => needsFullPackage("--lab");
export const enclosingLab = (): undefined => undefined;
export const checkHost = (): never => needsFullPackage("tsswarm doctor");
export const runDaemon = (): never => needsFullPackage("starting the daemon");
export const demoImage = (): never => needsFullPackage("--demo");
