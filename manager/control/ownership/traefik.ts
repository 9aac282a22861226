// What a service's labels claim in Traefik, which has one set of names for the whole cluster. It balances between
// services of one name, drops a router that has two definitions, and gives a request to the longest rule that matches.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";

const NAME = /^traefik\.(http|tcp|udp)\.(router|service)s\.([^.]+)\./i;
const RULE = /^traefik\..+\.rule$/i;
const HOSTS = /\bHost(?:SNI|Header)?\(([^)]*)\)/gi;

export interface TraefikClaim {
  /** Equal for claims that conflict. */
  readonly key: string;
  /** Such as "router web". */
  readonly title: string;
  /** For a host, the rule that names it, which may select only some of its requests. */
  readonly rule?: string;
}

/** Traefik's Swarm provider reads the service's labels, and its Docker provider those of the containers. */
export function traefikClaims(spec: NormalizedServiceSpec): readonly TraefikClaim[] {
  return [spec.labels, spec.task.container.labels]
    .filter((labels) => labels["traefik.enable"] !== "false")
    .flatMap((labels) => Object.entries(labels))
    .flatMap(([label, value]) => [...nameClaims(label), ...(RULE.test(label) ? ruleClaims(value) : [])]);
}

function nameClaims(label: string): readonly TraefikClaim[] {
  const [prefix, , kind, name] = NAME.exec(label) ?? [];
  return prefix === undefined ? [] : [{ key: prefix.toLowerCase(), title: `${kind} ${name}` }];
}

function ruleClaims(rule: string): readonly TraefikClaim[] {
  const hosts = [...rule.matchAll(HOSTS)].flatMap(([, list = ""]) => list.toLowerCase().match(/[^\s,`"]+/g) ?? []);
  return [
    { key: `rule ${rule.replaceAll(/\s/g, "")}`, title: `rule ${rule}` },
    ...hosts.map((host) => ({ key: `host ${host}`, title: `host ${host}`, rule })),
  ];
}
