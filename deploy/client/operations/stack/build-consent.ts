// Decides which builds of a Compose file run. The file's author cannot consent for the user, so a preview skips a
// privileged build without `--allow`, and a deploy is rejected.

import { isAbsolute, join } from "node:path";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { type BuildJob, isRemoteContext, splitCommas } from "../../../../proto/model/image/build-job.ts";
import { withLocation } from "../../../docker/compose/location.ts";
import type { ServiceBuild } from "../../../docker/compose/stack/builds.ts";
import type { OnProgress } from "../../operation.ts";
import { BUILD_PRIVILEGES, type BuildPrivilege, type ConsentOptions } from "./consent.ts";

/** Any other network gives access to the host or to running containers. */
const PLAIN_NETWORKS: readonly string[] = ["", "default", "bridge", "none"];

/** Returns the builds to run. Throws FailedPrecondition if a deploy lacks consent. */
export function consentedBuilds(
  builds: readonly ServiceBuild[],
  options: ConsentOptions & { readonly plan: boolean },
  onProgress: OnProgress,
): readonly ServiceBuild[] {
  const { allow = [], plan } = options;
  const lacking = builds.filter(({ job }) => privilegesOf(job).some((name) => !allow.includes(name)));
  if (!plan && lacking.length > 0) {
    const names = new Set(lacking.flatMap(({ job }) => privilegesOf(job)).filter((name) => !allow.includes(name)));
    const services = lacking.map(({ service }) => service).join(", ");
    const problem = `the build of service ${services} is privileged: if that is intended, add --allow ${[...names].join(",")}`;
    throw preconditionError(withLocation(lacking[0]?.at, problem));
  }
  /** By the context that refers to a skipped image, the privileges that it lacks. */
  const skipped = new Map<string, readonly BuildPrivilege[]>();
  return builds.filter(({ image, job, service }) => {
    const inherited = Object.values(job.contexts).flatMap((source) => skipped.get(source) ?? []);
    const missing = [...new Set([...privilegesOf(job), ...inherited])].filter((name) => !allow.includes(name));
    if (missing.length === 0) return true;
    const flag = `--allow ${missing.join(",")}`;
    onProgress({
      kind: "warning",
      message: asWarning(
        "plan-skips-build",
        `WARNING: skipped the build of service ${service}, which needs ${flag}: changes to its image are not shown`,
      ),
    });
    skipped.set(`docker-image://${image}`, missing);
    return false;
  });
}

export function privilegesOf({ allow, network = "", ssh = [] }: BuildJob): readonly BuildPrivilege[] {
  const requested = [
    ...splitCommas(allow),
    PLAIN_NETWORKS.includes(network) ? "" : "network.host",
    ssh.length > 0 ? "ssh" : "",
  ];
  return BUILD_PRIVILEGES.filter((name) => requested.includes(name));
}

/** The paths that a build may open on this host. Symlinks within a context are never followed out of it. */
export function pathsOf({ context, contexts, dockerfileText, file = "", ssh = [] }: BuildJob): readonly string[] {
  const isDefault = file === "" && dockerfileText === undefined && !isRemoteContext(context);
  const dockerfiles = isDefault
    ? ["Dockerfile", "dockerfile"].map((name) => join(context, name))
    : [file].filter(isAbsolute);
  return [
    ...[context, ...Object.values(contexts)].filter((source) => !isRemoteContext(source)),
    ...dockerfiles.flatMap((path) => [path, `${path}.dockerignore`]),
    ...splitCommas(ssh.map((entry) => entry.replace(/^[^=]*=?/, ""))),
  ];
}
