// The allow-list for a deployer's build options. An option that is not classified here does not compile.

import type { BuildRequest, RestrictedImages, RunOptions, BuildShare } from "../../../../agent/index.ts";
import { requireGrant } from "../../../../proto/model/users/grants.ts";
import { httpHostsOf } from "../../../../proto/model/image/build-fetch.ts";
import { imageGrant, DEFAULT_BUILDS, buildScopeOf } from "../../../../proto/model/users/images.ts";
import { denied } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { METADATA_ENTITLEMENT } from "../../../../proto/model/network/metadata.ts";

/** Returns what the value needs the admin role for, if anything. */
type Rules<T> = { readonly [K in keyof T]-?: "allowed" | ((value: NonNullable<T[K]>) => string | undefined) };

/** Others, such as rtprio and memlock, would let a step take what belongs to the host. */
const ULIMITS: ReadonlySet<string> = new Set(["nofile", "nproc", "stack"]);

const RUN_RULES: Rules<RunOptions> = {
  network: (name) => (["", "default", "none"].includes(name) ? undefined : `--network ${name}`),
  hosts: "allowed",
  shmBytes: "allowed",
  memoryBytes: "allowed",
  ulimits: (all) => all.flatMap(({ name }) => (ULIMITS.has(name) ? [] : `--ulimit ${name}`))[0],
  cgroupParent: (name) => (name === "" ? undefined : "--cgroup-parent"),
  entitlements: (all) => all.flatMap((name) => (name === METADATA_ENTITLEMENT ? [] : `--allow ${name}`))[0],
};

const RULES: Rules<Omit<BuildRequest, "restriction">> = {
  // The builder applies the restriction to the URLs and images in these.
  context: "allowed",
  dockerfile: "allowed",
  namedContexts: "allowed",
  cacheFrom: "allowed",
  pull: "allowed",
  // Their names are checked below and by the builder. Files go to the client, never to a path on the node.
  output: "allowed",
  cacheTo: "allowed",
  // The client serves these.
  secret: "allowed",
  ssh: "allowed",
  login: "allowed",
  progress: "allowed",
  target: "allowed",
  platform: "allowed",
  args: "allowed",
  labels: "allowed",
  noCache: "allowed",
  run: (run) => firstForAdmins(RUN_RULES, run),
};

function firstForAdmins<T extends object>(rules: Rules<T>, options: T): string | undefined {
  const table = rules as Readonly<Record<string, "allowed" | ((value: unknown) => string | undefined) | undefined>>;
  for (const [key, value] of Object.entries(options)) {
    const rule = table[key] ?? ((): string => key);
    const what = rule === "allowed" || value === undefined ? undefined : rule(value);
    if (what !== undefined) return what;
  }
  return undefined;
}

/** Returns the build as it runs for the deployer. Throws PermissionDenied. */
export function restrictBuild(request: BuildRequest, images: RestrictedImages): BuildRequest {
  const { user } = images.rights;
  const option = firstForAdmins(RULES, request);
  if (option !== undefined) throw denied(user, `may not build with ${option}: it requires the admin role`);
  checkGrants(user, request);
  const { memoryBytes: asked = 0 } = request.run ?? {};
  const share = shareOf(user);
  const memoryBytes = share.memoryBytes === 0 || (asked > 0 && asked < share.memoryBytes) ? asked : share.memoryBytes;
  const restriction = { cacheScope: buildScopeOf(user), images, share, requiresUserns: user.spec.limits.requireUserns };
  return { ...request, run: { ...request.run, memoryBytes }, restriction };
}

function shareOf(user: NormalizedUser): BuildShare {
  const { builds = DEFAULT_BUILDS, memoryBytes, nanoCpus } = user.spec.limits;
  const enforced = (limit: number | undefined): number => (limit === undefined ? 0 : Math.max(1, limit));
  return {
    userId: user.id,
    userName: user.spec.name,
    builds,
    memoryBytes: enforced(memoryBytes),
    nanoCpus: enforced(nanoCpus),
  };
}

function checkGrants(user: NormalizedUser, { args, cacheTo = [], output, run }: BuildRequest): void {
  if (run?.entitlements?.includes(METADATA_ENTITLEMENT) === true)
    requireGrant(user, `build with --allow ${METADATA_ENTITLEMENT}`, { kind: "metadata", value: "build" });
  requireGrant(user, "fetch over plain http", ...httpHostsOf(args).map((value) => ({ kind: "http", value }) as const));
  const grantsFor = (names: readonly string[]): ReturnType<typeof imageGrant>[] =>
    names.map((name) => imageGrant(name, "build"));
  const tags = output.kind === "image" ? output.tags : [];
  if (output.kind === "image" && output.pushes === true) requireGrant(user, "push images", ...grantsFor(tags));
  const caches = cacheTo.flatMap((to) => (to.kind === "registry" ? to.ref : []));
  requireGrant(user, "push a build cache", ...grantsFor(caches));
  if (user.spec.limits.excludeManagers && output.kind !== "check")
    requireGrant(user, "build on a manager, which their limits exclude,", ...grantsFor(tags.length > 0 ? tags : ["*"]));
}
