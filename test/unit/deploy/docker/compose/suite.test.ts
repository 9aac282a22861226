// Runs the Compose suite against `stack config`. Files that Docker accepts give the same document. Files that it
// rejects are rejected with a location, unless current Compose accepts them. Intended differences are listed here by
// rule, as in docs/reference/stack-file.md.

import assert from "node:assert/strict";
import { parse } from "yaml";
import { loadProject } from "../../../../../deploy/docker/compose/load.ts";
import { printProject } from "../../../../../deploy/docker/compose/print.ts";
import { PLACE, casesOf, differences, testEachCase } from "./support/suite.ts";

interface Rule {
  readonly reason: string;
  /** The values that differ from Docker's, by case number and by path under `services`. */
  readonly ours: Readonly<Record<number, Readonly<Record<string, unknown>>>>;
}

const JAEGER = "cr.jaegertracing.io/jaegertracing/jaeger:2.18.0";
const TCP = { mode: "ingress", protocol: "tcp" };

const WANTED: readonly Rule[] = [
  {
    reason: "a default may hold a variable; Docker leaves its text",
    ours: {
      182: { "jaeger-uc1.image": JAEGER, "jaeger-uc2.image": JAEGER, "jaeger-uc3.image": JAEGER },
      643: { "web.environment.A": "c" },
    },
  },
  {
    reason: "only the sign right behind a name in braces begins a default; Docker loses the text around any dash",
    ours: { 642: { "web.environment.N": "prevaluepostvalue-end", "web.environment.P": "x:-y" } },
  },
  {
    reason: "!reset takes a value away; Docker makes the word null of it",
    ours: { 139: { "db.environment.MYSQL_ROOT_PASSWORD": undefined }, 778: { "web.command": undefined } },
  },
  {
    reason: "a later health check replaces the earlier one; Docker makes one command of both",
    ours: {
      232: { "minio.healthcheck.test": ["CMD", "curl", "--fail", "http://localhost:9000/minio/health/live"] },
      260: {
        "backend.healthcheck.test": ["CMD", "curl", "-f", "http://localhost:3001/health"],
        "frontend.healthcheck.test": [
          "CMD-SHELL",
          "curl -f http://localhost:3000 || wget -q -O /dev/null http://localhost:3000",
        ],
      },
      772: { "web.healthcheck.test": ["CMD-SHELL", "c"] },
    },
  },
  {
    reason: "merged ports stay apart by protocol, and unpublished ones by target; Docker keeps one of each",
    ours: {
      745: {
        "web.ports": [
          { ...TCP, target: 81 },
          { ...TCP, target: 82 },
          { ...TCP, target: 53, published: 53 },
          { ...TCP, target: 53, published: 53, protocol: "udp" },
          { ...TCP, target: 8080, published: 80 },
          { ...TCP, target: 443, published: 443 },
        ],
      },
    },
  },
  {
    reason: "false and 0s of a later file count; Docker passes over them",
    ours: {
      748: {
        "web.deploy.update_config.delay": undefined,
        "web.healthcheck.disable": undefined,
        "web.read_only": undefined,
        "web.tty": undefined,
      },
    },
  },
  {
    reason: "d:/data is a volume; Docker takes it for a drive of Windows",
    ours: {
      768: {
        "web.volumes": [
          { type: "volume", source: "d", target: "/data" },
          { type: "volume", source: "dd", target: "/data2" },
        ],
      },
    },
  },
];

/** Cases that `docker stack config` rejects and `docker compose config` accepts. */
const OF_COMPOSE: Readonly<Record<string, readonly number[]>> = {
  "any version, also a different one in each file": [3, 5, 80, 81, 89, 90, 119, 132, 204, 242, 619, 753],
  "keys that are newer than the version": [
    31, 32, 244, 799, 800, 801, 802, 804, 805, 806, 808, 809, 811, 812, 813, 814, 815, 819,
  ],
  "keys and forms of today": [95, 127, 129, 171, 184, 189, 639, 670, 691, 716, 717, 795, 796, 798],
  "numbers, booleans and texts for each other": [622, 652, 654, 657, 659, 669, 703, 765, 766, 794],
  "the syntax of .env files": [632, 633, 635],
  "${A:+b}, and a $ that begins no variable": [644, 645],
};

/** Those of them that depend on the rules of Compose. */
const NEED_UP: readonly number[] = [3, 5, 89, 119, 127, 632, 633, 635, 645];

function servicesIn(texts: readonly string[]): ReadonlySet<string> {
  return new Set(texts.flatMap((text) => Object.keys((parse(text) as { readonly services: object }).services)));
}

testEachCase("stack config", [...casesOf("public"), ...casesOf("own")], ({ number, isAccepted, expected, request }) => {
  const printed = (): unknown => parse(printProject(loadProject(request)));
  const written = request.paths.map((path) => request.files.text(`${request.cwd}/${path}`));
  if (isAccepted) {
    const rule = WANTED.find(({ ours }) => number in ours);
    const wanted = Object.entries(rule?.ours[number] ?? {}).map(([path, value]) => [`services.${path}`, value]);
    assert.deepEqual(
      differences({ ours: printed(), theirs: parse(expected) }),
      Object.fromEntries(wanted),
      rule?.reason,
    );
  } else if (Object.values(OF_COMPOSE).flat().includes(number)) {
    const isUp = NEED_UP.includes(number);
    if (isUp) assert.throws(printed, { message: /:\d+: .*deploy with "tsswarm up"/ });
    const project = loadProject({ ...request, isUp, profiles: ["*"] });
    assert.deepEqual(servicesIn([printProject(project)]), servicesIn(written));
  } else assert.throws(printed, { name: "SwarmError", message: PLACE });
});
