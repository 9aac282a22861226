// Recognizes registry credentials that expire, because the cluster cannot renew those that it stores.

import { type WarningText, asWarning } from "../../base/warning.ts";
import type { RegistryLogin } from "../../gen/specs.ts";

/** The tokens that the CLIs of Amazon, Google and Azure issue, by their fixed user names. */
const SHORT_LIVED: readonly { readonly registry: RegExp; readonly username: string; readonly life: string }[] = [
  { registry: /\.dkr[.-]ecr(?:-fips)?\.|^public\.ecr\.aws$/, username: "AWS", life: "12 hours" },
  { registry: /(?:^|\.)gcr\.io$|\.pkg\.dev$/, username: "oauth2accesstoken", life: "an hour" },
  { registry: /\.azurecr\.io$/, username: "00000000-0000-0000-0000-000000000000", life: "3 hours" },
];

/** Returns advice for credentials that are known to expire. */
export function expiryAdvice({ registry, username }: Pick<RegistryLogin, "registry" | "username">): string | undefined {
  const known = SHORT_LIVED.find((each) => each.username === username && each.registry.test(registry));
  if (known === undefined) return undefined;
  return (
    `credentials for ${registry} expire after ${known.life}: to keep pulling, install the registry's credential ` +
    `helper on every node and name it under "credHelpers" in root's ~/.docker/config.json`
  );
}

/** Returns the warning to print when the cluster stores such credentials. */
export function expiryWarning(login: RegistryLogin): WarningText | undefined {
  const advice = expiryAdvice(login);
  return advice === undefined ? undefined : asWarning("credentials-expire", `The stored ${advice}.`);
}
