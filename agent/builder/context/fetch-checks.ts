// The checks on a build's downloads and git repositories.

import type { WarningText } from "../../../proto/base/warning.ts";
import type { AddressRule } from "../../image/registry/address-rule.ts";

export interface FetchChecks {
  /** Recognizes the node's own addresses. Unset if the user has allowed the host's network. */
  readonly isLocal?: AddressRule | undefined;
  readonly warn: (text: WarningText) => void;
}

export interface Checked {
  /** Set for a deployer: the addresses that downloads and git may not connect to. */
  readonly forbids?: AddressRule | undefined;
  readonly checks?: FetchChecks | undefined;
}

/** The rule for each address that is dialed. */
export function addressRuleOf({ checks, forbids }: Checked): AddressRule | undefined {
  if (forbids !== undefined || checks?.isLocal === undefined) return forbids;
  const { isLocal } = checks;
  return Object.assign((address: string) => isLocal(address), { advice: "which needs --allow network.host" });
}
