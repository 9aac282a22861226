// Reads the rule of a Traefik router as the hosts and paths that it matches.

import { unlessInvalid } from "../../../proto/base/errors.ts";
import { parseHost, pathProblem } from "../../../proto/model/routes/hosts.ts";

/** One alternative of a rule. Without a host or path, it matches any. */
export interface Site {
  readonly host?: string;
  readonly path?: string;
  readonly isExact?: boolean;
  /** The rule has further conditions, so it matches only some of the site's requests. */
  readonly isPartial?: boolean;
}

const TOKEN = /\w+\s*\((?:`[^`]*`|"[^"]*"|[\s,])*\)|&&|\|\||\S/g;
const UNKNOWN: readonly Site[] = [{ isPartial: true }];
const RULE_LENGTH_MAX = 8192;
const SITES_MAX = 200;
const DEPTH_MAX = 32;

/** Invariant: the sites include every request that the rule matches, even if it is not understood. */
export function sitesOfRule(rule: string): readonly Site[] {
  const tokens: string[] = rule.length > RULE_LENGTH_MAX ? [] : (rule.match(TOKEN) ?? []);
  const accept = (token: string): boolean => tokens[0] === token && tokens.shift() !== undefined;
  const operand = (depth: number): readonly Site[] | undefined => {
    if (depth > DEPTH_MAX) return undefined;
    if (accept("!")) return operand(depth + 1) && UNKNOWN;
    if (!accept("(")) return matcher(tokens.shift() ?? "");
    const sites = expression(depth + 1);
    return accept(")") ? sites : undefined;
  };
  const expression = (depth: number): readonly Site[] | undefined => {
    const sites: Site[] = [];
    do {
      let term: readonly Site[] = [{}];
      do {
        const next = operand(depth);
        if (next === undefined || sites.length + term.length * next.length > SITES_MAX) return undefined;
        term = term.flatMap((site) => next.map((other) => intersect([site, other])));
      } while (accept("&&"));
      sites.push(...term);
    } while (accept("||"));
    return sites;
  };
  const sites = expression(0);
  return sites === undefined || tokens.length > 0 ? UNKNOWN : sites;
}

/** Whether the outer site's path matches every path that the inner one's does. */
export function covers({ outer, inner }: Readonly<Record<"outer" | "inner", Site>>): boolean {
  const directory = ({ path = "" }: Site): string => path.replace(/\/?$/, "/");
  if (outer.isExact === true) return inner.isExact === true && inner.path === outer.path;
  return directory(inner).startsWith(directory(outer));
}

function intersect([left, right]: readonly [Site, Site]): Site {
  const isRepeated = (["host", "path"] as const).some((key) => key in left && key in right);
  return { ...left, ...right, ...(isRepeated && { isPartial: true }) };
}

function matcher(token: string): readonly Site[] | undefined {
  const name = /^(\w+)\s*\(/.exec(token)?.[1]?.toLowerCase();
  const values = (token.match(/`[^`]*`|"[^"]*"/g) ?? []).map((text) => text.slice(1, -1));
  if (name === undefined || values.length === 0) return undefined;
  return values.map((value): Site => {
    if ((name === "host" || name === "hostheader") && !value.includes("*"))
      return { host: unlessInvalid(() => parseHost(value)) ?? value };
    const isPath = (name === "path" || name === "pathprefix") && pathProblem(value.replace(/\/$/, "")) === undefined;
    return isPath ? { path: value, isExact: name === "path" } : { isPartial: true };
  });
}
