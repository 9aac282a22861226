// Creates and updates a service in a fake cluster through each front end: the CLI's flags, Docker's API and a stack file. Requests are
// laid over a base that describes the same service in all three.

import { Readable } from "node:stream";
import { stringify } from "yaml";
import { Fields } from "../../../deploy/docker/json/fields.ts";
import type { Json } from "../../../deploy/docker/json/value.ts";
import { mergeJson } from "../../../deploy/docker/json/swarm/json-paths.ts";
import type { BufferedResponse } from "../../../deploy/daemon/http/server/response.ts";
import { Query } from "../../../deploy/daemon/http/server/query.ts";
import type { ApiRequest } from "../../../deploy/daemon/http/server/request.ts";
import type { Backend } from "../../../deploy/daemon/http/route.ts";
import { SERVICE_ROUTES } from "../../../deploy/daemon/http/swarm/services.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { FileKind } from "../../../proto/gen/files.ts";
import { VersionResponse } from "../../../proto/gen/local.ts";
import { FileSpec } from "../../../proto/gen/specs.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { runCommand } from "../../support/cli/run-command.ts";
import { StackCluster } from "../../support/clusters/stack-cluster.ts";

export interface Requests {
  /** Flags of `service create`. */
  readonly cli?: readonly string[];
  /** Part of the body of POST /services/create. */
  readonly api?: Json;
  /** Keys of the service in a stack file. */
  readonly stack?: Json;
  /** The arguments of `service create`, and the flags of a `service update` that follows it. */
  readonly cliArgs?: readonly string[];
  readonly cliUpdate?: readonly string[];
  readonly stackName?: string;
  /** Flags of `stack deploy`. */
  readonly stackFlags?: readonly string[];
}

export const FRONT_ENDS = ["cli", "api", "stack"] as const;
export type FrontEnd = (typeof FRONT_ENDS)[number];

/** The front end rejected the request. */
export class Rejected extends Error {}

const local = {
  version: () => Promise.resolve(VersionResponse.create({ version: VERSION })),
  inspectImage: () => Promise.reject(new SwarmError("NotFound", "no such image")),
  resolveImage: () => Promise.resolve({ digest: "", platforms: [], warning: "" }),
};

export function combined(...all: readonly Requests[]): Requests {
  return all.reduce((base, over) => ({
    ...base,
    ...over,
    cli: [...(base.cli ?? []), ...(over.cli ?? [])],
    api: mergeJson(base.api ?? {}, over.api ?? {}),
    stack: mergeJson(base.stack ?? {}, over.stack ?? {}),
  }));
}

const BASE: Requests = {
  cli: ["--name", "shop_web", "--network", "name=front,alias=web"],
  api: {
    Name: "shop_web",
    TaskTemplate: { ContainerSpec: { Image: "web:1" }, Networks: [{ Target: "front", Aliases: ["web"] }] },
  },
  stack: { image: "web:1", networks: ["front"] },
};

export class ServiceCluster extends StackCluster {
  /** Each front end's warnings. */
  warnings = "";

  static async start(): Promise<ServiceCluster> {
    const cluster = new ServiceCluster();
    for (const name of ["front", "inner"]) cluster.fake.createNetwork(name);
    for (const kind of [FileKind.SECRET, FileKind.CONFIG])
      await cluster.control.createFile({ kind, spec: FileSpec.create({ name: "key" }), data: Buffer.from("x") }, LOCAL);
    return cluster;
  }

  /** The stored spec of the only service, without its Docker form and the labels that tie it to a stack. */
  get spec(): NormalizedServiceSpec {
    const [service] = this.fake.view.services.all();
    if (service === undefined) throw new Error("no service is stored");
    const own = (labels: Readonly<Record<string, string>>) =>
      Object.fromEntries(Object.entries(labels).filter(([key]) => !key.startsWith("com.docker.stack.")));
    const { labels, task } = service.spec;
    const container = { ...task.container, labels: own(task.container.labels) };
    return { ...service.spec, dockerForm: undefined, labels: own(labels), task: { ...task, container } };
  }

  /** Throws Rejected. */
  async create(frontEnd: FrontEnd, requests: Requests): Promise<NormalizedServiceSpec> {
    const { api, cli = [], cliArgs = ["web:1"], cliUpdate } = combined(BASE, requests);
    if (frontEnd === "cli") {
      await this.run(["service", "create", "-d", ...cli, ...cliArgs]);
      if (cliUpdate !== undefined) await this.run(["service", "update", "-d", ...cliUpdate, "shop_web"]);
    } else if (frontEnd === "api") await this.#post("POST /services/create", api);
    else await this.submitStack(requests);
    this.until(() => this.fake.view.services.all().length > 0);
    return this.spec;
  }

  /** Sends a whole spec, as Docker's clients do. */
  async updateThroughApi(requests: Requests, apiVersion = 51): Promise<void> {
    const { version } = this.service("shop_web").meta;
    const Labels = this.service("shop_web").spec.labels;
    await this.#post("POST /services/{ref}/update", combined({ api: { Labels } }, BASE, requests).api, {
      version,
      apiVersion,
    });
  }

  async submitStack(requests: Requests): Promise<void> {
    const { stack, stackName = "shop", stackFlags = [] } = combined(BASE, requests);
    const external = { external: true };
    const resources = {
      networks: { front: external, inner: external },
      secrets: { key: external },
      configs: { key: external },
    };
    const file = stringify({ services: { web: stack }, ...resources }, { aliasDuplicateObjects: false });
    await this.run(["stack", "deploy", "-d", ...stackFlags, "-c", "-", stackName], file);
  }

  async run(words: readonly string[], input = ""): Promise<void> {
    const stdin = Readable.from([Buffer.from(input)]);
    const { code, err } = await runCommand(words, { control: this.client, local, stdin });
    if (code !== 0) throw new Rejected(err);
    this.warnings += err;
  }

  async #post(route: keyof typeof SERVICE_ROUTES, body: unknown, { version = 0, apiVersion = 51 } = {}): Promise<void> {
    const query = new Query(`version=${version}`);
    const request = {
      ...LOCAL,
      ref: "shop_web",
      version: apiVersion,
      query,
      header: () => "",
      json: () => Promise.resolve(Fields.of(body)),
    };
    const backend = {
      control: this.control,
      local,
      components: { lookup: { resolve: local.resolveImage } },
      clock: systemClock,
    };
    try {
      const answer = await SERVICE_ROUTES[route]?.(request as unknown as ApiRequest, backend as unknown as Backend);
      const { Warnings } = JSON.parse((answer as BufferedResponse).body) as { Warnings: string[] | null };
      this.warnings += Warnings?.join("\n") ?? "";
    } catch (error) {
      throw isSwarmError(error, "InvalidArgument") ? new Rejected(error.message) : error;
    }
  }
}

export async function created(frontEnd: FrontEnd, requests: Requests): Promise<NormalizedServiceSpec> {
  return (await ServiceCluster.start()).create(frontEnd, requests);
}
