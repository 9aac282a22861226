// The error for a missing image. Demo images get a hint, because they ship with tsswarm and are in no registry.

import { SwarmError, isSwarmError, rewrap } from "../../base/errors.ts";
import { because } from "../../base/reason.ts";

const DEMO = /^(docker\.io\/)?tsswarm\/demo(:|@|$)/;

export function noSuchImage(ref: string): SwarmError {
  const hint = demoHint(ref);
  return new SwarmError("NotFound", `No such image: ${ref}${hint === undefined ? "" : `; ${hint}`}`, {
    reason: because("no-such-image"),
  });
}

/** Appends the hint to an error about a demo image. */
export function withDemoHint(ref: string, error: unknown): unknown {
  const hint = demoHint(ref);
  if (hint === undefined || !isSwarmError(error)) return error;
  return rewrap(error, `${error.message}; ${hint}`);
}

/** Returns undefined unless `ref` is a demo image. */
export function demoHint(ref: string): string | undefined {
  return DEMO.test(ref)
    ? "tsswarm/demo:1 and tsswarm/demo:2 come with tsswarm: run `tsswarm image load --demo` on each node"
    : undefined;
}
