// Finds the release of a gRPC caller. Programs send their level in a header, which 0.4.0 and its predecessors lack.

import type { Metadata } from "@grpc/grpc-js";
import type { UpdateServiceRequest } from "../gen/control.ts";
import { type ReleaseInfo, VERSION } from "../model/levels.ts";
import { UNSUPPORTED_RELEASE, checkSupported } from "../model/supported.ts";
import { LEVEL_HEADER } from "./caller.ts";

const LAST_WITHOUT_HEADER: ReleaseInfo = { level: 4, version: "" };

/** Throws FailedPrecondition for a caller that is too old. */
export function checkCallerRelease(
  headers: Metadata,
  call: { readonly path: string; readonly request: unknown },
): void {
  checkSupported("this client", releaseOf(headers, call), `install ${VERSION} where it runs`);
}

/**
 * Without the header, only one request tells the releases apart: 0.4.0 sets `knowsApparmor` whenever it writes a service
 * back. That is also the request in which an older client would drop the settings that it does not know.
 */
function releaseOf(headers: Metadata, { path, request }: Parameters<typeof checkCallerRelease>[1]): ReleaseInfo {
  const [level] = headers.get(LEVEL_HEADER);
  if (level !== undefined) return { level: Number(level), version: "" };
  if (path !== "/tsswarm.v1.Control/UpdateService") return LAST_WITHOUT_HEADER;
  const { knowsApparmor, spec } = request as UpdateServiceRequest;
  return spec === undefined || knowsApparmor === true ? LAST_WITHOUT_HEADER : UNSUPPORTED_RELEASE;
}
