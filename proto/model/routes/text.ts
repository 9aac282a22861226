// The text forms of a route, which flags, stack files and messages share: "shop.example.com/api:8080", and fields such
// as "host=shop.example.com,port=8080,tls=internal". Fields may also follow the short form.

import { type CsvField, parseCsvFields, printCsvField } from "../../base/csv.ts";
import { equalValues } from "../../base/equal.ts";
import { invalid, isSwarmError } from "../../base/errors.ts";
import { parseDuration, printDuration } from "../../base/units.ts";
import {
  RouteConfig,
  RouteConfig_Http,
  RouteConfig_Protocol,
  RouteConfig_Tls,
  RouteOptions,
} from "../../gen/route-specs.ts";
import { parseHost, parsePath, quoted } from "./hosts.ts";
import { OPTION_FIELDS, isOn, optionFields, word } from "./option-text.ts";
import { dashboardProblem, parseRange, routeProblem } from "./validate.ts";

const PROTOCOLS = { http: RouteConfig_Protocol.HTTP, h2c: RouteConfig_Protocol.H2C, https: RouteConfig_Protocol.HTTPS };
const SOURCES = {
  auto: RouteConfig_Tls.AUTO,
  none: RouteConfig_Tls.NONE,
  acme: RouteConfig_Tls.ACME,
  internal: RouteConfig_Tls.INTERNAL,
};
const HTTP_MODES = {
  auto: RouteConfig_Http.AUTO,
  redirect: RouteConfig_Http.REDIRECT,
  allow: RouteConfig_Http.ALLOW,
};

const FIELDS: Readonly<Record<string, (value: string, route: RouteConfig) => Partial<RouteConfig>>> = {
  host: (value, { hosts }) => ({ hosts: [...hosts, parseHost(value)] }),
  path: (value) => ({ path: parsePath(value) }),
  port: (value) => ({ port: /^\d{1,5}$/.test(value) ? Number(value) : 0 }),
  protocol: (value) => ({ protocol: word(PROTOCOLS, { key: "protocol", value }) }),
  tls: (value) => ({ tls: word(SOURCES, { key: "tls", value }) }),
  cert: (value) => ({ certSecret: value }),
  key: (value) => ({ keySecret: value }),
  http: (value) => ({ http: word(HTTP_MODES, { key: "http", value }) }),
  sticky: (value) => ({ sticky: isOn({ key: "sticky", value }) }),
  allow: (value, { allow }) => ({ allow: [...new Set([...allow, parseRange(value)])] }),
  "drain-timeout": (value) => ({ drainTimeoutMs: parseDuration(value) }),
};
const DASHBOARD_KEYS: readonly string[] = ["host", "tls", "cert", "key", "allow"];
const REPEATABLE: readonly string[] = ["host", "allow", "forward-auth-header", "request-header", "response-header"];
const SWITCHES: readonly string[] = ["sticky", "exact", "strip-prefix", "hsts", "compress", "also-published"];

/** Throws InvalidArgument. */
export function parseRoute(text: string): RouteConfig {
  try {
    const [, first = "", rest = ""] = /^([^=,]*)(?:,|$)(.*)$/s.exec(text) ?? [];
    if (text !== "" && (first === "" || (rest !== "" && SWITCHES.includes(first))))
      return routeFromFields(parseCsvFields(text));
    const fields = parseCsvFields(rest);
    return routeFromFields([...shortFields(first, fields), ...fields]);
  } catch (error) {
    throw isSwarmError(error, "InvalidArgument") ? invalid(`invalid route ${quoted(text)}: ${error.message}`) : error;
  }
}

/** Reads "HOST[,FIELD...]". Throws InvalidArgument. */
export function parseDashboardRoute(text: string): RouteConfig {
  const fields = parseCsvFields(text.startsWith("host=") ? text : `host=${text}`);
  return valid({ ...readFields(fields, DASHBOARD_KEYS), http: RouteConfig_Http.REDIRECT }, dashboardProblem);
}

/** Throws InvalidArgument. */
export function routeFromFields(fields: readonly CsvField[]): RouteConfig {
  const route = readFields(fields, Object.keys({ ...FIELDS, ...OPTION_FIELDS }));
  // The stored path has no final slash, so the route would match another path than the one that was written.
  if (route.options?.exact === true && fields.some(({ key, value = "" }) => key === "path" && /.\/$/.test(value)))
    throw invalid('an exact path cannot end with "/": remove the slash, or exact');
  return valid(route, routeProblem);
}

function readFields(fields: readonly CsvField[], keys: readonly string[]): RouteConfig {
  let route = RouteConfig.create();
  let options = RouteOptions.create();
  const seen = new Set<string>();
  for (const { key, value = SWITCHES.includes(key) ? "true" : "" } of fields) {
    if (!keys.includes(key)) {
      const hint = [...seen].at(-1)?.endsWith("-header") === true ? "; put a field with a comma in double quotes" : "";
      throw invalid(`unknown key ${quoted(key)}${hint}; valid keys are ${keys.join(", ")}`);
    }
    if (value === "") throw invalid(`${key} needs a value`);
    if (seen.has(key) && !REPEATABLE.includes(key)) throw invalid(`${key} is specified twice`);
    seen.add(key);
    route = { ...route, ...FIELDS[key]?.(value, route) };
    options = { ...options, ...OPTION_FIELDS[key]?.(value, options) };
  }
  if (!seen.has("tls") && (seen.has("cert") || seen.has("key"))) route = { ...route, tls: RouteConfig_Tls.SECRET };
  return equalValues(options, RouteOptions.create()) ? route : { ...route, options };
}

function valid(route: RouteConfig, problemOf: (route: RouteConfig) => string | undefined): RouteConfig {
  const problem = problemOf(route);
  if (problem !== undefined) throw invalid(problem);
  return route;
}

/** Reads the host and path of "HOST[/PATH][:PORT][,exact]". Throws InvalidArgument. */
export function parseRouteName(text: string): Pick<RouteConfig, "path"> & { readonly host: string } {
  const [, host = "", path = ""] = /^([^/]*?)(\/.*?)?(?::\d+)?(?:,exact)?$/s.exec(text) ?? [];
  return { host: parseHost(host), path: parsePath(path) };
}

/** Finds "HOST[/PATH][,exact]". The suffix is needed only if both kinds of route exist. Throws InvalidArgument. */
export function findSite<T>(ref: string, items: readonly T[], namesOf: (item: T) => readonly string[]): T | undefined {
  const { host, path } = parseRouteName(ref);
  const named = (suffix: string): T | undefined => items.find((item) => namesOf(item).includes(host + path + suffix));
  return (ref.endsWith(",exact") ? undefined : named("")) ?? named(",exact");
}

/** The shortest text that `parseRoute` reads as this route. */
export function printRoute(route: RouteConfig): string {
  const { hosts, path, port } = route;
  const fields = routeOptions(route).map(printCsvField);
  const short = `${hosts[0] ?? ""}${path}${port === 0 ? "" : `:${port}`}`;
  return [short, ...hosts.slice(1).map((host) => `host=${host}`), ...fields].join(",");
}

/** The fields other than hosts, path and port that differ from their defaults. */
export function routeOptions(route: RouteConfig): readonly CsvField[] {
  const { allow, certSecret, drainTimeoutMs, http, keySecret, protocol, sticky, tls } = route;
  const fields = [
    { key: "protocol", value: unlessDefault(PROTOCOLS, protocol) },
    { key: "tls", value: unlessDefault(SOURCES, tls) },
    { key: "cert", value: certSecret },
    { key: "key", value: keySecret },
    { key: "http", value: unlessDefault(HTTP_MODES, http) },
    { key: "sticky", value: sticky ? undefined : "" },
    ...allow.map((value) => ({ key: "allow", value })),
    { key: "drain-timeout", value: drainTimeoutMs === undefined ? "" : printDuration(drainTimeoutMs) },
    ...(route.options === undefined ? [] : optionFields(route.options)),
  ];
  return fields.filter(({ value }) => value !== "");
}

function shortFields(text: string, others: readonly CsvField[]): readonly CsvField[] {
  if (text.includes("://")) throw invalid("leave out the scheme: a route is served over both HTTP and HTTPS");
  const [, host, path = "/", port] = /^([^/:]*)(\/[^:]*)?(?::(\d+))?$/.exec(text) ?? [];
  if (host === undefined || (port === undefined && !others.some(({ key }) => key === "redirect")))
    throw invalid("it must be HOST[/PATH]:PORT with the port that the tasks listen on, such as shop.example.com:8080");
  const fields = [{ key: "host", value: host }, ...(port === undefined ? [] : [{ key: "port", value: port }])];
  return path === "/" ? fields : [...fields, { key: "path", value: path }];
}

function unlessDefault(words: Readonly<Record<string, number>>, value: number): string {
  return value === 0 ? "" : (Object.keys(words).find((name) => words[name] === value) ?? "");
}
