// Converts a build job to a BuildKit request, adding settings from the environment and Docker's configuration.

import { errorText, invalid } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { SolveRequest, type TypedOption } from "../../../proto/gen/buildkit.ts";
import { type BuildJob, splitCommas, FOR_DEPLOY, PREVIEW } from "../../../proto/model/image/build-job.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import { asObject, configPath, readConfig } from "../../docker/credentials/config-file.ts";
import { extraHost } from "../container/flags/networks.ts";
import { type Context, warn } from "../context.ts";
import { type Output, cacheOptions } from "./values.ts";

type Texts = Record<string, string>;

/** The caller adds the IDs and the source options. */
export async function requestOf(context: Context, job: BuildJob, output: Output): Promise<SolveRequest> {
  const { SOURCE_DATE_EPOCH, DOCKER_DEFAULT_PLATFORM } = context.env;
  const options = {
    ...nonEmpty({
      target: job.target,
      platform: job.platform?.join(",") ?? DOCKER_DEFAULT_PLATFORM,
      "image-resolve-mode": job.pull === true ? "pull" : "local",
      "force-network-mode": job.network,
      "add-hosts": splitCommas(job.addHost).map(hostOf).join(","),
      "shm-size": job.shmSize?.toString(),
      "cgroup-parent": job.cgroupParent,
      ulimit: job.ulimit?.join(","),
      "no-cache": typeof job.noCache === "boolean" ? "" : job.noCache.join(","),
      requestid: output.kind === "check" ? "frontend.lint" : "",
    }),
    ...(job.noCache === true ? { "no-cache": "" } : {}),
    ...prefixed("build-arg:", { ...(await proxies(context)), ...nonEmpty({ SOURCE_DATE_EPOCH }), ...job.args }),
    ...prefixed("label:", job.labels),
  };
  return {
    ...SolveRequest.create(),
    frontend: "dockerfile.v0",
    options,
    exporters: exportersOf(job, output),
    cache: { imports: cacheOptions(job.cacheFrom, "--cache-from"), exports: cacheOptions(job.cacheTo, "--cache-to") },
    entitlements: [...splitCommas(job.allow), ...(job.network === "host" ? ["network.host"] : [])],
  };
}

function exportersOf({ tags }: BuildJob, output: Output): readonly TypedOption[] {
  const { kind } = output;
  if (kind === "preview")
    return [{ type: PREVIEW, attributes: { name: tags.map(checkedTag).join(","), plan: output.planId } }];
  if (kind === "folder" || kind === "archive") return [{ type: "tar", attributes: {} }];
  if (kind !== "image") return [];
  const attributes = { name: tags.map(checkedTag).join(","), [FOR_DEPLOY]: output.isForDeploy === true ? "true" : "" };
  return [{ type: "moby", attributes: nonEmpty(attributes) }];
}

function checkedTag(tag: string): string {
  try {
    if (parseImageReference(tag).digest !== undefined) throw invalid("a tag cannot have a digest");
    return tag;
  } catch (error) {
    throw invalid(`invalid tag ${JSON.stringify(tag)}: ${errorText(error)}`);
  }
}

function hostOf(text: string): string {
  try {
    return extraHost(text).replace(":", "=");
  } catch (error) {
    throw invalid(`invalid host ${JSON.stringify(text)}: ${errorText(error)}`);
  }
}

async function proxies(context: Context): Promise<Texts> {
  const found: Texts = {};
  try {
    const all = asObject((await readConfig(configPath(context.env)))["proxies"] ?? {}, '"proxies"');
    const usual = asObject(all["default"] ?? {}, 'the "default" of "proxies"');
    for (const kind of ["http", "https", "ftp", "no", "all"]) {
      const value = usual[`${kind}Proxy`];
      if (typeof value === "string") found[`${kind}_proxy`] = found[`${kind.toUpperCase()}_PROXY`] = value;
    }
  } catch (error) {
    warn(
      context,
      asWarning("build-proxy-ignored", `WARNING: ignoring the proxies in Docker's configuration: ${errorText(error)}`),
    );
  }
  return found;
}

function nonEmpty(all: Readonly<Record<string, string | undefined>>): Texts {
  return Object.fromEntries(Object.entries(all).flatMap(([key, value = ""]) => (value === "" ? [] : [[key, value]])));
}

function prefixed(prefix: string, all: Texts): Texts {
  return Object.fromEntries(Object.entries(all).map(([key, value]) => [prefix + key, value]));
}
