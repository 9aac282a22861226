// Parses the query, headers and body of POST /build.

import type { RunOptions } from "../../../../../agent/index.ts";
import { invalid } from "../../../../../proto/base/errors.ts";
import type { RegistryLogin } from "../../../../../proto/gen/specs.ts";
import { registryOf } from "../../../../docker/credentials/registry-name.ts";
import { readUlimit } from "../../../../docker/json/container/read-process.ts";
import { Fields } from "../../../../docker/json/fields.ts";
import { parseJson } from "../../server/body.ts";
import type { Query } from "../../server/query.ts";
import type { ApiRequest } from "../../server/request.ts";
import { platformOf, readAuthConfig } from "../../images/request.ts";
import { type ParsedBuildRequest, imageOutput, readBytes, readHosts } from "../request.ts";

const JSON_PARAMETERS = ["buildargs", "labels", "cachefrom", "ulimits", "outputs"];
const IGNORED_LIMITS = ["cpushares", "cpuperiod", "cpuquota", "cpusetcpus", "cpusetmems", "memswap"];

export function readBuild(request: ApiRequest): ParsedBuildRequest {
  const { query } = request;
  const given = Fields.of(Object.fromEntries(JSON_PARAMETERS.map((key) => [key, parseJson(query.string(key), key)])));
  if (query.boolean("squash"))
    throw invalid("--squash is not supported: copy the files into a final FROM scratch stage instead");
  if (given.objects("outputs").some((output) => output.string("Type") !== "moby"))
    throw invalid("POST /build only produces images: use buildx for --output");
  const url = query.string("remote");
  const logins = readRegistryConfig(request);
  // Null marks an argument that has no value in the client's environment.
  const args = given.object("buildargs").json;
  return {
    context: url === "" ? { kind: "tar", stream: request.body } : { kind: "url", url },
    dockerfile: { name: query.string("dockerfile") || "Dockerfile" },
    output: imageOutput(query.strings("t").filter((tag) => tag !== "")),
    target: query.string("target"),
    platform: platformOf(request),
    args: new Map(Object.entries(given.stringMap("buildargs")).filter(([name]) => args[name] !== null)),
    labels: new Map(Object.entries(given.stringMap("labels"))),
    noCache: query.boolean("nocache"),
    pull: query.boolean("pull"),
    cacheFrom: given.strings("cachefrom"),
    run: readRun(query, given),
    login: (registry) => Promise.resolve(logins.find((login) => login.registry === registry)),
  };
}

/** Returns the requested limits that are not applied to builds. */
export function ignoredLimits(query: Query): string[] {
  return IGNORED_LIMITS.filter(
    (key) => query.string(key) !== "" && (key.startsWith("cpuset") || query.string(key) !== "0"),
  );
}

function readRun(query: Query, given: Fields): RunOptions {
  return {
    network: query.string("networkmode") || "default",
    hosts: readHosts(query.strings("extrahosts").filter((entry) => entry !== "")),
    shmBytes: readBytes({ name: "shmsize", text: query.string("shmsize") }),
    memoryBytes: readBytes({ name: "memory", text: query.string("memory") }),
    ulimits: given.objects("ulimits").map(readUlimit),
    cgroupParent: query.string("cgroupparent"),
    entitlements: query.string("networkmode") === "host" ? ["network.host"] : [],
  };
}

function readRegistryConfig(request: ApiRequest): RegistryLogin[] {
  const name = "X-Registry-Config";
  return Fields.of({ [name]: parseJson(Buffer.from(request.header(name), "base64").toString(), name) })
    .objectEntries(name)
    .map(([address, fields]) => ({ ...readAuthConfig(fields), registry: registryOf(address) }))
    .filter((login) => login.password + login.identityToken + login.registryToken !== "");
}
