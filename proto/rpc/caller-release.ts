// Rejects gRPC callers of an unsupported release. Programs send their level in a header, which 0.4.0 and its predecessors
// lack. Their headers are the same, so only a field that 0.4.0 always sets tells them apart. Each call in which an older
// client would drop settings that it does not know has such a field.

import type { Metadata } from "@grpc/grpc-js";
import type { UpdateServiceRequest } from "../gen/control.ts";
import type { DeployOptions, DeployStackRequest } from "../gen/stacks.ts";
import type { UpdateUserRequest } from "../gen/users.ts";
import { type ReleaseInfo, VERSION } from "../model/levels.ts";
import { UNSUPPORTED_RELEASE, checkSupported } from "../model/supported.ts";
import { LEVEL_HEADER } from "./caller.ts";
import { onEachRequest } from "./each-request.ts";

const LAST_WITHOUT_HEADER: ReleaseInfo = { level: 4, version: "" };

/** Returns the input for the handler. Throws FailedPrecondition for a caller that is too old, as may reading a stream. */
export function fromSupportedCaller(
  headers: Metadata,
  { input, path }: { readonly path: string; readonly input: unknown },
): unknown {
  const [level] = headers.get(LEVEL_HEADER);
  checkClient(level === undefined ? LAST_WITHOUT_HEADER : { level: Number(level), version: "" });
  if (level !== undefined) return input;
  if (path === "/tsswarm.v1.Control/DeployStack") return checkedDeploy(input as AsyncIterable<DeployStackRequest>);
  if (isOlderUpdate(path, input)) checkClient(UNSUPPORTED_RELEASE);
  return input;
}

function checkClient(release: ReleaseInfo): void {
  checkSupported("this client", release, `install ${VERSION} where it runs`);
}

function isOlderUpdate(path: string, request: unknown): boolean {
  if (path === "/tsswarm.v1.Control/UpdateUser") return !(request as UpdateUserRequest).replacesSso;
  if (path !== "/tsswarm.v1.Control/UpdateService") return false;
  const { knowsApparmor, spec } = request as UpdateServiceRequest;
  return spec !== undefined && knowsApparmor !== true;
}

/** A deploy of 0.4.0 has a source, except that of `migrate`, which has a timeout, no rollback and nothing but services. */
function checkedDeploy(requests: AsyncIterable<DeployStackRequest>): AsyncIterable<DeployStackRequest> {
  let options: DeployOptions | undefined;
  return onEachRequest(requests, ({ options: sent, part }) => {
    options ??= sent;
    if (options === undefined || options.dryRun || options.source !== undefined) return;
    const others = part === undefined ? 0 : part.networks.length + part.secrets.length + part.configs.length;
    const isMigration = options.noRollback && options.timeoutMs > 0 && !options.prune && others === 0;
    if (!isMigration) checkClient(UNSUPPORTED_RELEASE);
  });
}
