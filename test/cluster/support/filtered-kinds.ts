// The kinds of objects that can be filtered, and four fixtures of each: x-a, x-b, x-ab and x-none, named after their labels.

import type { ApiClient } from "../../support/servers/api-client.ts";
import { DEMO } from "./network-probes.ts";

type Labels = Readonly<Record<string, string>>;

export interface FilteredKind {
  readonly name: string;
  /** The API call that creates one. */
  readonly create: (name: string, labels: Labels) => readonly [target: string, body: unknown];
  /** The CLI command and the API path that list them. */
  readonly ls: string;
  readonly listPath: string;
  readonly nameFilter: "pattern" | "prefix" | "none";
  /** `all` is the API's filter for the command's `-a`. */
  readonly prune?: { readonly command: string; readonly path: string; readonly all: string };
}

const FIXTURES: Readonly<Record<string, Labels>> = { a: { a: "1" }, ab: { a: "1", b: "2" }, b: { b: "2" }, none: {} };
const EMPTY_TAR = new Uint8Array(1_024);
const UNPLACED = { ContainerSpec: { Image: DEMO }, Placement: { Constraints: ["node.labels.absent==1"] } };

function networks(name: string, Driver: string): FilteredKind {
  return {
    name,
    create: (Name, Labels) => ["POST /networks/create", { Name, Labels, Driver }],
    ls: "network ls",
    listPath: "/networks?",
    nameFilter: "pattern",
    prune: { command: "network prune", path: "/networks/prune", all: "" },
  };
}

function clusterObjects(noun: string, spec: object): FilteredKind {
  return {
    name: `${noun}s`,
    create: (Name, Labels) => [`POST /${noun}s/create`, { Name, Labels, ...spec }],
    ls: `${noun} ls`,
    listPath: `/${noun}s?`,
    nameFilter: "prefix",
  };
}

/** Images come last, because pruning them removes the demo image. */
export const FILTERED_KINDS: readonly FilteredKind[] = [
  {
    name: "containers",
    create: (name, Labels) => [`POST /containers/create?name=${name}`, { Image: DEMO, Labels }],
    ls: "ps -a",
    listPath: "/containers/json?all=1&",
    nameFilter: "pattern",
    prune: { command: "container prune", path: "/containers/prune", all: "" },
  },
  {
    name: "volumes",
    create: (Name, Labels) => ["POST /volumes/create", { Name, Labels }],
    ls: "volume ls --local",
    listPath: "/volumes?",
    nameFilter: "pattern",
    prune: { command: "volume prune -a", path: "/volumes/prune", all: "all=true" },
  },
  networks("local networks", "bridge"),
  networks("cluster networks", "overlay"),
  clusterObjects("service", { TaskTemplate: UNPLACED }),
  clusterObjects("secret", { Data: "eA==" }),
  clusterObjects("config", { Data: "eA==" }),
  {
    name: "images",
    create: (name, labels) => {
      const changes = Object.entries(labels).map(([key, value]) => `&changes=LABEL+${key}%3D${value}`);
      return [`POST /images/create?fromSrc=-&repo=${name}${changes.join("")}`, EMPTY_TAR];
    },
    ls: "images",
    listPath: "/images/json?",
    nameFilter: "none",
    prune: { command: "image prune -a", path: "/images/prune", all: "dangling=false" },
  },
];

/** The fixtures that a table or a JSON response mentions, sorted: "a ab". */
export function fixtureNames(text: string): string {
  return [...new Set(text.match(/(?<=\bx-)(a|ab|b|none)\b/g))].sort().join(" ");
}

export async function listFixtures(api: ApiClient, kind: FilteredKind, query = ""): Promise<string> {
  return fixtureNames(JSON.stringify(await api.ok(`GET ${kind.listPath}${query}`)));
}

/** Creates those that are missing. */
export async function createFixtures(api: ApiClient, kind: FilteredKind): Promise<void> {
  const present = (await listFixtures(api, kind)).split(" ");
  for (const [name, labels] of Object.entries(FIXTURES)) {
    if (present.includes(name)) continue;
    // An import returns a JSON stream, not one object.
    const { status, text } = await api.call(...kind.create(`x-${name}`, labels));
    if (status >= 300) throw new Error(`cannot create x-${name} among the ${kind.name}: ${text}`);
  }
}
