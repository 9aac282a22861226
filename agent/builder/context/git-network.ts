// Limits where git connects. HTTP goes through a proxy that checks each address. The other protocols bypass it, so
// they are limited instead.

import { abortable } from "../../../proto/base/abort.ts";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import { checkHost } from "../../image/registry/address-rule.ts";
import { bareHost } from "../../image/registry/proxy.ts";
import { HOST_NETWORK, addressRuleOf } from "./fetch-checks.ts";
import { type GitProxy, openGitProxy } from "./git-proxy.ts";
import type { FetchDeps } from "./transfer.ts";

export interface GitNetwork {
  /** The allowed protocols, apart from plain http. */
  readonly protocols: readonly string[];
  readonly proxy?: GitProxy;
}

/** Throws if `remote` itself is not allowed. */
export async function openGitNetwork(
  remote: string,
  held: AsyncDisposableStack,
  fetching: FetchDeps,
): Promise<GitNetwork> {
  const isDeployer = fetching.forbids !== undefined;
  const isHttp = /^https?:/.test(remote);
  if (isDeployer && !isHttp)
    throw invalid(`only admins can fetch ${remote} over SSH or the git protocol: use its https URL`);
  const forbids = addressRuleOf(fetching);
  if (forbids === undefined) return { protocols: ["https", "ssh", "git"] };
  if (remote.startsWith("git:"))
    throw invalid(`${remote} uses the git protocol: use its https URL, or build with ${HOST_NETWORK}`);
  if (!isHttp) {
    const checked = checkHost(bareHost(hostOfRemote(remote)), { forbids, isProxied: true }).catch((error: unknown) => {
      throw invalid(errorText(error));
    });
    await abortable(checked, fetching.signal);
  }
  const proxy = held.use(await openGitProxy({ clock: fetching.clock, forbids }));
  return { protocols: isDeployer ? ["https"] : ["https", "ssh"], proxy };
}

/** Without the port. The remote is a URL, or USER@HOST:PATH. */
export function hostOfRemote(remote: string): string {
  return (URL.parse(remote)?.hostname ?? /@([^:]*)/.exec(remote)?.[1] ?? "").toLowerCase();
}
