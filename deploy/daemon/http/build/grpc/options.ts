// Parses the options that BuildKit clients send for the Dockerfile frontend, exporters and caches.

import type { BuildOutput, CacheExport, ContextSource, RunOptions } from "../../../../../agent/index.ts";
import { invalid } from "../../../../../proto/base/errors.ts";
import type { PlanRequest, SolveRequest, TypedOption } from "../../../../../proto/gen/buildkit.ts";
import { FOR_DEPLOY, PREVIEW } from "../../../../../proto/model/image/build-job.ts";
import { checkUlimit, parseUlimit } from "../../../../../proto/model/task/ulimit.ts";
import { type ParsedBuildRequest, imageOutput, readBytes, readHosts, splitCommaList } from "../request.ts";
import { clientArchive, clientDirectory } from "../session/context.ts";
import { type Destination, writeArchive, writeDirectory } from "../session/outputs.ts";
import { clientSecrets } from "../session/secrets.ts";

type Options = PlanRequest["options"];

export function readSolve(
  solve: SolveRequest,
  { options, cacheImports }: PlanRequest,
  client: Destination,
): ParsedBuildRequest {
  const { session } = client;
  const { context = "", contextkey = "context", dockerfilekey, filename = "", target = "", platform = "" } = options;
  const { "no-cache": noCache, "image-resolve-mode": resolving, requestid } = options;
  if (requestid !== undefined && requestid !== "frontend.lint")
    throw invalid(`--call=${requestid.replace("frontend.", "")} is not supported: use build or check`);
  if (solve.sourcePolicy.length > 0) throw invalid("source policies are not supported");
  for (const [kind, setting] of prefixed(options, "attest:"))
    if (!setting.includes("disabled=true")) throw invalid(`attestations are not supported: build with --${kind}=false`);
  const isInContext = context !== "" && dockerfilekey === undefined;
  const named = [...prefixed(options, "context:")];
  return {
    ...clientSecrets(session),
    context: context === "" ? clientDirectory(session, contextkey) : readContext(context, client),
    dockerfile: {
      name: filename || "Dockerfile",
      from: isInContext ? undefined : clientDirectory(session, dockerfilekey ?? "dockerfile"),
    },
    namedContexts: new Map(named.map(([name, text]) => [name, readImage(text) ?? readContext(text, client)])),
    output: requestid === undefined ? readOutput(solve, client) : { kind: "check" },
    target,
    platform,
    args: prefixed(options, "build-arg:"),
    labels: prefixed(options, "label:"),
    noCache: noCache !== undefined && (noCache === "" || splitCommaList(noCache)),
    pull: resolving === "pull",
    cacheFrom: [...new Set([...cacheImports, ...(solve.cache?.imports ?? [])].flatMap(readCacheImport))],
    cacheTo: (solve.cache?.exports ?? []).map(readCacheExport),
    run: { ...readRun(options), entitlements: solve.entitlements },
  };
}

/** The result is sorted because clients send maps in random order. */
export function prefixed(options: Options, prefix: string): Map<string, string> {
  const keys = Object.keys(options).filter((key) => key.startsWith(prefix));
  return new Map(keys.sort().map((key) => [key.slice(prefix.length), options[key] ?? ""]));
}

function readImage(text: string): { readonly kind: "image"; readonly ref: string } | undefined {
  const ref = /^docker-image:\/\/(.*)/s.exec(text)?.[1];
  return ref === undefined ? undefined : { kind: "image", ref };
}

function readContext(text: string, { session, signal }: Destination): ContextSource {
  if (text.startsWith("local:")) return clientDirectory(session, text.slice("local:".length));
  if (text.startsWith("http://buildkit-session/")) return clientArchive(session, new URL(text), signal);
  if (text.startsWith("oci-layout:"))
    throw invalid("an OCI layout cannot be a build context: load it, then refer to it as docker-image://NAME");
  return { kind: "url", url: text };
}

function readOutput(solve: SolveRequest, client: Destination): BuildOutput {
  if (solve.exporters.length > 1) throw invalid("multiple outputs are not supported: run one build per output");
  const { type, attributes } = solve.exporters[0] ?? { type: solve.exporter, attributes: solve.exporterAttributes };
  if (type === "") return { kind: "cache" };
  if (type === "moby") return readImageOutput(attributes);
  if (type === PREVIEW)
    return { kind: "image", tags: splitCommaList(attributes["name"]), planId: attributes["plan"] ?? "" };
  if (type === "tar") return { kind: "files", take: (tar) => writeArchive(tar, client) };
  if (type === "local") return { kind: "files", take: (tar) => writeDirectory(tar, client) };
  throw invalid(`the output type "${type}" is not supported: build an image (type=moby), then save or push it`);
}

/** Current versions of buildx leave the push to the daemon. Older ones repeat it in a separate request. */
function readImageOutput(attributes: TypedOption["attributes"]): BuildOutput {
  const isOn = (key: string): boolean => /^(?:|1|t|true)$/i.test(attributes[key] ?? "false");
  const tags = splitCommaList(attributes["name"]);
  const output = imageOutput(tags);
  if (!isOn("push")) return isOn(FOR_DEPLOY) ? { kind: "image", tags, isForDeploy: true } : output;
  if (isOn("push-by-digest")) throw invalid("push-by-digest is not supported: push a tag instead");
  if (tags.length === 0) throw invalid("tag is needed when pushing to registry");
  return { kind: "image", tags, pushes: true };
}

/** An unavailable cache does not fail the build. */
function readCacheImport({ type, attributes: { ref } }: TypedOption): string[] {
  return type === "registry" && ref !== undefined ? [ref] : [];
}

function readCacheExport({ type, attributes }: TypedOption): CacheExport {
  if (type === "inline") return { kind: type };
  const { ref = "", mode, "ignore-error": ignoring } = attributes;
  if (type === "registry") return { kind: type, ref, isAll: mode === "max", ignoresErrors: ignoring === "true" };
  throw invalid(`the cache type "${type}" is not supported: use registry or inline`);
}

function readRun(options: Options): RunOptions {
  const ulimits = splitCommaList(options["ulimit"]).map(parseUlimit);
  ulimits.forEach(checkUlimit);
  return {
    network: options["force-network-mode"] ?? "default",
    hosts: readHosts(splitCommaList(options["add-hosts"])),
    shmBytes: readBytes({ name: "shm-size", text: options["shm-size"] ?? "" }),
    memoryBytes: readBytes({ name: "memory", text: options["memory"] ?? "" }),
    cgroupParent: options["cgroup-parent"] ?? "",
    ulimits,
  };
}
