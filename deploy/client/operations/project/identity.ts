// Finds out where a project's directory comes from: a Git repository, or else only this host.

import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, isAbsolute, relative } from "node:path";
import type { GitLocation, ProjectIdentity } from "../../../../proto/gen/stack-projects.ts";
import { REMOTES_MAX, REMOTE_LENGTH_MAX } from "../../../../proto/model/service/project-identity.ts";
import type { Variables } from "../../../docker/compose/read-context.ts";
import { findWorkTree } from "../../git.ts";
import { linuxPath } from "../../host-files.ts";
import { canonicalRemote } from "./remote-url.ts";
import { type Repository, readRepository } from "./repository.ts";

interface IdentityOptions {
  readonly env: Variables;
  readonly signal?: AbortSignal | undefined;
}

interface Checkout extends Repository {
  readonly workTree: string;
}

export async function identityOf(directory: string, { env, signal }: IdentityOptions): Promise<ProjectIdentity> {
  const path = await realpath(directory);
  // A laptop's name gets the suffix of the network that it is on.
  const host = hostname()
    .toLowerCase()
    .replace(/\.(local|localdomain|lan|home)$/, "");
  const checkout = (await checkoutAround(path, signal)) ?? (await downloadedCheckout(env));
  const git = checkout && locationIn(checkout, { host, path });
  if (checkout?.isSubmodule !== true) return { host, path, git };
  const outer = await checkoutAround(dirname(checkout.workTree), signal);
  return { host, path, git, superproject: outer && locationIn(outer, { host, path }) };
}

async function checkoutAround(path: string, signal: AbortSignal | undefined): Promise<Checkout | undefined> {
  const workTree = await findWorkTree(path);
  return workTree === undefined ? undefined : { workTree, ...(await readRepository(workTree, signal)) };
}

/** In an image without Git, GitHub's checkout action unpacks an archive, which has no `.git`. */
async function downloadedCheckout(env: Variables): Promise<Checkout | undefined> {
  const { GITHUB_REPOSITORY: name, GITHUB_SERVER_URL: server, GITHUB_WORKSPACE: workspace } = env;
  if (!name || !server || !workspace || !existsSync(workspace)) return undefined;
  const remotes = new Map([["origin", [`${server}/${name}`]]]);
  return { workTree: await realpath(workspace), remotes, isSubmodule: false };
}

function locationIn(
  { remotes, workTree }: Checkout,
  { host, path }: Pick<ProjectIdentity, "host" | "path">,
): GitLocation | undefined {
  const subdirectory = linuxPath(relative(workTree, path)).normalize();
  if (isAbsolute(subdirectory) || subdirectory.split("/")[0] === "..") return undefined;
  const canonical = (urls: readonly string[]): string[] => [
    ...new Set(
      urls
        .flatMap((url) => canonicalRemote(url, { host, workTree }) ?? [])
        .filter((url) => url.length <= REMOTE_LENGTH_MAX),
    ),
  ];
  const origins = canonical(remotes.get("origin") ?? [...remotes.values()][0] ?? []).slice(0, REMOTES_MAX);
  const others = canonical([...remotes.values()].flat()).filter((url) => !origins.includes(url));
  return origins.length === 0 ? undefined : { origins, otherRemotes: others.slice(0, REMOTES_MAX), subdirectory };
}
