// What a service takes of the things that the whole cluster has only once: hosts, published ports and Traefik's names.
// Traefik balances between services of one name, and drops a router that has two definitions. Like our own routers, it
// gives a request to the longest match, so two services on one host take requests from each other.

import { printPort } from "../../../../proto/model/network/port.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { routesOf, siteName } from "../../../../proto/model/routes/routes.ts";

const NAME = /^traefik\.(http|tcp|udp)\.(router|service)s\.([^.]+)\./i;
const RULE = /^traefik\..+\.rule$/i;
const HOSTS = /\bHost(?:SNI|Header)?\(([^)]*)\)/gi;

export interface Claim {
  readonly kind: "route" | "port" | "traefik";
  /** Equal for claims that conflict. */
  readonly key: string;
  /** Such as "the Traefik router web". */
  readonly title: string;
  /** The text that the user chose. A port has none. */
  readonly name: string;
  /** For a host, what selects some of its requests, such as a path. */
  readonly selector?: string;
}

export function claimsOf(spec: NormalizedServiceSpec): readonly Claim[] {
  const routes = routesOf(spec).flatMap((route) =>
    route.hosts.map((host): Claim => {
      const title = `route ${siteName(host, route)}`;
      return { kind: "route", key: `route ${host}`, title, name: host, selector: route.path };
    }),
  );
  // Two services may publish one port in mode host, but each then keeps the other off its nodes.
  const ports = spec.endpoint.ports
    .filter(({ publishedPort }) => publishedPort !== 0)
    .map((port): Claim => ({ kind: "port", key: printPort(port), title: `port ${printPort(port)}`, name: "" }));
  // Traefik's Swarm provider reads the service's labels, and its Docker provider those of the containers.
  const traefik = [spec.labels, spec.task.container.labels]
    .filter((labels) => labels["traefik.enable"] !== "false")
    .flatMap((labels) => Object.entries(labels))
    .flatMap(([label, value]) => [...nameClaims(label), ...(RULE.test(label) ? ruleClaims(value) : [])]);
  return [...routes, ...ports, ...traefik];
}

function nameClaims(label: string): readonly Claim[] {
  const [prefix, , kind, name = ""] = NAME.exec(label) ?? [];
  if (prefix === undefined) return [];
  return [{ kind: "traefik", key: prefix.toLowerCase(), title: `the Traefik ${kind} ${name}`, name }];
}

/** The parts between the outermost "||", each of which takes requests by itself. */
function alternativesOf(rule: string): readonly string[] {
  const parts: string[] = [];
  let [depth, start] = [0, 0];
  for (const { 0: token, index } of rule.matchAll(/`[^`]*`|"[^"]*"|[()]|\|\|/g)) {
    if (token === "(") depth += 1;
    if (token === ")") depth -= 1;
    if (token !== "||" || depth > 0) continue;
    parts.push(rule.slice(start, index));
    start = index + token.length;
  }
  return [...parts, rule.slice(start)].map((part) => part.trim());
}

function ruleClaims(rule: string): readonly Claim[] {
  const kind = "traefik";
  const hosts = [...rule.matchAll(HOSTS)].flatMap(([, list = ""]) => list.toLowerCase().match(/[^\s,`"]+/g) ?? []);
  const selector = rule.replaceAll(HOSTS, "");
  const claimOf = (name: string): Claim => ({
    kind,
    key: `rule ${name.replaceAll(/\s/g, "")}`,
    title: `the Traefik rule ${name}`,
    name,
  });
  return [
    claimOf(rule),
    ...hosts.map((name): Claim => ({ kind, key: `host ${name}`, title: `the Traefik host ${name}`, name, selector })),
    ...alternativesOf(rule).map(claimOf),
  ];
}
