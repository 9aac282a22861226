// The strict checks on a build's downloads and git repositories. By default an admin gets a warning. A deployer's build
// is always strict.

import { SwarmError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type Strict, type StrictCheck, strictError } from "../../../proto/model/strict.ts";
import type { AddressRule } from "../../image/registry/address-rule.ts";

export interface FetchChecks {
  readonly strict: Strict;
  /** Recognizes the node's own addresses. Unset if the user has allowed the host's network. */
  readonly isLocal?: AddressRule | undefined;
  readonly warn: (text: WarningText) => void;
}

export interface Checked {
  /** Set for a deployer: the addresses that downloads and git may not connect to. */
  readonly forbids?: AddressRule | undefined;
  readonly checks?: FetchChecks | undefined;
}

export function isStrict({ checks, forbids }: Checked, check: StrictCheck): boolean {
  return forbids !== undefined || checks?.strict.has(check) === true;
}

/** `problem` names the thing and the fix. */
export function warnOrThrow(checked: Checked, check: StrictCheck, problem: string): void {
  if (checked.forbids !== undefined) throw new SwarmError("PermissionDenied", problem);
  if (isStrict(checked, check)) throw strictError(check, problem);
  checked.checks?.warn(asWarning("build-fetch", problem));
}

/** The rule for each address that is dialed. Without the strict check, it only warns. */
export function addressRuleOf({ checks, forbids }: Checked): AddressRule | undefined {
  if (forbids !== undefined || checks?.isLocal === undefined) return forbids;
  const { isLocal, strict, warn } = checks;
  if (strict.has("build-local-addresses")) {
    const advice = 'which needs --allow network.host (strict check "build-local-addresses")';
    return Object.assign((address: string) => isLocal(address), { advice });
  }
  const watch = (address: string): boolean => {
    if (isLocal(address))
      warn(
        asWarning(
          "build-fetch",
          `the build fetches from ${address}, a loopback or link-local address of the node: if that is intended, build with --allow network.host`,
        ),
      );
    return false;
  };
  return Object.assign(watch, { trustsProxy: true });
}
