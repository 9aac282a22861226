// Tests the translation of Traefik labels into routes: exact output, protection that must not be lost, and any input.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { TraefikService } from "../../../../deploy/migrate/traefik/routers.ts";
import { type TraefikRoutes, traefikRoutes } from "../../../../deploy/migrate/traefik/routes.ts";
import { parseRoute, printRoute } from "../../../../proto/model/routes/text.ts";
import { routeProblem } from "../../../../proto/model/routes/validate.ts";
import { fc } from "../../../support/fast-check.ts";

const HOST = "Host(`a.example`)";
const PORT = "services.web.loadbalancer.server.port=80";
const USERS = "ann:$apr1$hidden$hidden";

/** Labels without "traefik." are below "traefik.http.". */
function service(name: string, labels: readonly string[]): TraefikService {
  const entries = labels.map((label): [string, string] => {
    const [key = "", ...value] = label.split("=");
    return [/^traefik\./i.test(key) ? key : `traefik.http.${key}`, value.join("=")];
  });
  return { name, labels: Object.fromEntries(entries) };
}

function router(name: string, { rule = HOST, uses = "" } = {}): string[] {
  return [`rule=${rule}`, "tls.certresolver=le", `middlewares=${uses}`].map((label) => `routers.${name}.${label}`);
}

function plan(...services: readonly TraefikService[]): readonly TraefikRoutes[] {
  const result = traefikRoutes(services);
  for (const text of result.flatMap(({ routes }) => routes)) {
    assert.equal(routeProblem(parseRoute(text)), undefined);
    assert.equal(printRoute(parseRoute(text)), text);
  }
  assert.doesNotMatch(JSON.stringify(result), /hidden/);
  for (const line of result.flatMap(({ unmatched }) => unmatched)) assert.doesNotMatch(line, /\p{Cc}/u);
  return result;
}

function check(labels: readonly string[], { routes = [], unmatched = [] }: Partial<TraefikRoutes>): void {
  assert.deepEqual(plan(service("web", [PORT, ...labels])), [{ service: "web", routes, unmatched }]);
}

test("rules become hosts and paths", () => {
  for (const [rule, ...routes] of [
    ["Host(`A.example`, `b.example`)", "a.example:80,host=b.example"],
    ['Host("a.example") || Host(`b.example`) && Path(`/x`)', "a.example:80", "b.example/x:80,exact"],
    ["(Host(`a.example`) || Host(`b.example`)) && (PathPrefix(`/api/`))", "a.example/api:80,host=b.example"],
  ] as const)
    check(router("r", { rule }), { routes });
  const unmatched = ['router "r": no route: its rule needs more than Host with one literal Path or PathPrefix'];
  for (const rest of ["&& Header(`X-Key`, `hidden`)", "&& !Path(`/x`)", "&& Path(`/{id}`)", "&&", ")"])
    check(router("r", { rule: `${HOST} ${rest}` }), { unmatched });
  check(router("r", { rule: "(".repeat(5000) }), { unmatched });
  check(router("r", { rule: `${HOST} || HostRegexp(\`.+\`)` }), { routes: ["a.example:80"], unmatched });
});

test("HTTP and HTTPS routers of one site become one route", () => {
  const plain = [`Traefik.HTTP.Routers.plain.Rule=${HOST}`, "routers.plain.entryPoints=web"];
  const redirect = ["routers.plain.middlewares=up", "middlewares.up.redirectScheme.scheme=https"];
  check([...plain, ...redirect, ...router("r")], { routes: ["a.example:80"] });
  check([...plain, ...router("r")], { routes: ["a.example:80,http=allow"] });
  check(plain, {
    routes: ["a.example:80,tls=none"],
    unmatched: ['router "plain": it has no TLS, so the route serves plain HTTP; check if its entry point adds TLS'],
  });
});

test("middlewares and service settings become options", () => {
  const labels = [
    ...router("r", { rule: `${HOST} && PathPrefix(\`/api\`)`, uses: "all@swarm" }),
    "services.web.loadbalancer.server.scheme=h2c",
    "services.web.loadbalancer.sticky.cookie=true",
    "middlewares.all.chain.middlewares=strip, lan, h, rate, body, gzip",
    "middlewares.strip.stripprefix.prefixes=/api",
    "middlewares.lan.ipwhitelist.sourcerange=10.0.0.0/8, 192.0.2.7",
    "middlewares.h.headers.stsSeconds=300",
    "middlewares.h.headers.stsPreload=true",
    "middlewares.h.headers.customResponseHeaders.X-Robots-Tag=noindex,nofollow",
    "middlewares.h.headers.customRequestHeaders.X-Tenant=hidden",
    "middlewares.rate.ratelimit.average=600",
    "middlewares.rate.ratelimit.period=1m",
    "middlewares.rate.ratelimit.burst=50",
    "middlewares.body.buffering.maxRequestBodyBytes=2097152",
    "middlewares.gzip.compress=true",
  ];
  check(labels, {
    routes: [
      "a.example/api:80,protocol=h2c,sticky,allow=10.0.0.0/8,allow=192.0.2.7/32,strip-prefix,request-header=x-tenant:," +
        '"response-header=x-robots-tag:noindex,nofollow",hsts=max-age=300;preload,compress,rate-limit=600/m,body-limit=2m',
    ],
    unmatched: [
      'router "r": add the value of request-header=x-tenant: from middleware "h"; it may be a credential',
      'router "r": middleware "rate" has "ratelimit.burst", which routes cannot express',
    ],
  });
});

test("routers use the middlewares and ports of other services", () => {
  const result = plan(
    service("proxy", [
      `middlewares.admin.basicauth.users=${USERS}`,
      "middlewares.sso.forwardauth.address=http://authelia:9091/api/authz/forward-auth",
      "middlewares.sso.forwardauth.authResponseHeaders=Remote-User",
      ...router("r", { uses: "admin@docker,sso" }),
      "routers.r.service=web@swarm",
    ]),
    service("web", [PORT]),
    service("auth_authelia", []),
    service("off", ["traefik.enable=false", ...router("off")]),
  );
  const unmatched = [
    'router "r": write the users of middleware "admin" to an htpasswd file, one per line, and run: tsswarm secret create admin-users FILE',
    'router "r": forward-auth needs a route of service "auth_authelia" to the same port',
  ];
  const route =
    "a.example:80,http=redirect,basic-auth=admin-users,forward-auth=auth_authelia:9091/api/authz/forward-auth,forward-auth-header=remote-user";
  assert.deepEqual(result, [
    { service: "proxy", routes: [], unmatched },
    { service: "web", routes: [route], unmatched: [] },
  ]);
});

test("a router whose protection cannot be expressed gets no route", () => {
  const blocked = (label: string, why: string): void =>
    check([...router("r", { uses: "m" }), `middlewares.m.${label}`], {
      unmatched: [`router "r": no route: middleware ${why}`],
    });
  for (const label of [
    "digestauth.users=hidden",
    "plugin.geoblock.key=hidden",
    "forwardauth.address=http://ann:hidden@web/",
    "forwardauth.address=http://web/?token=hidden",
    "forwardauth.address=https://sso.example/",
    "ipallowlist.ipstrategy.depth=2",
    "ipallowlist.sourcerange=",
    "addprefix.prefix=/public",
  ])
    blocked(label, `"m" has "${label.split("=")[0] ?? ""}", which routes cannot express`);
  blocked("basicauth.realm=x", '"m" has no users or address');
  blocked("chain.middlewares=m", '"m" is in a cyclic or too deep chain');
  blocked("chain.middlewares=x@file", '"x@file" may restrict access and has no single definition in the labels');
  check([...router("r"), "routers.r.tls.options=mtls@file"], {
    unmatched: ['router "r": no route: "tls.options" may restrict access'],
  });
  const lists = ["a", "b"].map((name, index) => `middlewares.${name}.ipallowlist.sourcerange=10.${index}.0.0/16`);
  check([...router("r", { uses: "a,b" }), ...lists], {
    unmatched: ['router "r": no route: a route cannot require two allow-lists'],
  });
});

test("an open route never gets the requests of a protected router", () => {
  const lan = "middlewares.lan.ipallowlist.sourcerange=10.0.0.0/8";
  const admin = `${HOST} && PathPrefix(\`/admin\`)`;
  const exposed = 'router "open": no route: it would expose requests that router "r" may protect';
  check([...router("open"), ...router("r", { rule: admin, uses: "x@file" })], {
    unmatched: [
      exposed,
      'router "r": no route: middleware "x@file" may restrict access and has no single definition in the labels',
    ],
  });
  check([lan, ...router("open"), ...router("r", { rule: admin, uses: "lan" })], {
    routes: ["a.example/admin:80,allow=10.0.0.0/8", "a.example:80"],
    unmatched: ['router "r": Traefik also protects names such as /admin.php; add a route for each that exists'],
  });
  const redirecting = [
    `routers.r.rule=${HOST}`,
    "routers.r.middlewares=up,lan",
    "middlewares.up.redirectscheme.scheme=https",
  ];
  check([lan, ...router("open"), ...redirecting], { routes: ["a.example:80,allow=10.0.0.0/8"], unmatched: [exposed] });
  const nested = [lan, ...router("open", { rule: admin }), ...router("r", { uses: "lan" })];
  check(nested, { routes: ["a.example/admin:80", "a.example:80,allow=10.0.0.0/8"] });
  check([...nested, "routers.r.priority=999"], { routes: ["a.example:80,allow=10.0.0.0/8"], unmatched: [exposed] });
});

test("other labels are reported", () => {
  const labels = [...router("r"), "traefik.tcp.routers.db.rule=HostSNI(`*`)", "traefik.frontend.auth.basic=hidden"];
  const unmatched = [
    'router "r": no route: it has no single service with a loadbalancer.server.port label',
    'labels "traefik.tcp": publish a port instead',
    'labels "traefik.frontend": only Traefik v2 and v3 HTTP labels are translated',
  ];
  assert.deepEqual(plan(service("web", labels)), [{ service: "web", routes: [], unmatched }]);
});

test("any labels yield valid routes and single lines", async () => {
  const pieces = [
    HOST,
    "Path(`/x`)",
    ...'&& || ! ( ) ` " , = \n m n 1 1m true /x http://web 10.0.0.1 __proto__'.split(" "),
  ];
  const value = fc.oneof(fc.string({ unit: fc.constantFrom(...pieces), maxLength: 4 }), fc.string({ unit: "binary" }));
  const settings = `chain.middlewares basicauth.users forwardauth.address forwardauth.authresponseheaders compress
    ipallowlist.sourcerange stripprefix.prefixes ratelimit.average ratelimit.period buffering.maxrequestbodybytes
    headers.stsseconds headers.referrerpolicy headers.customresponseheaders.x constructor`.split(/\s+/);
  const key = fc.constantFrom(
    ...settings.flatMap((each) => [`middlewares.m.${each}`, `middlewares.n.${each}`]),
    ...["rule", "service", "priority", "tls", "entrypoints"].flatMap((each) => [
      `routers.r.${each}`,
      `routers.s.${each}`,
    ]),
    ...["port", "scheme"].map((each) => `services.web.loadbalancer.server.${each}`),
  );
  const label = fc.tuple(fc.oneof({ arbitrary: key, weight: 9 }, value), value).map((pair) => pair.join("="));
  await fc.assert(
    fc.property(fc.array(label, { maxLength: 6 }), (labels) => {
      plan(service("web", [PORT, "middlewares.m.compress=true", ...router("r", { uses: "m" }), ...labels]));
    }),
    { numRuns: 2000 },
  );
});
