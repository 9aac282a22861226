// `x-tsswarm.routes`: both forms, merging, secrets and `stack config`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { printProject } from "../../../../../deploy/docker/compose/print.ts";
import { routesOf } from "../../../../../proto/model/routes/routes.ts";
import { printRoute } from "../../../../../proto/model/routes/text.ts";
import { type Texts, projectOf, shop, specOf, web } from "./support/project.ts";

const LONG = web(
  "x-tsswarm:",
  "  routes:",
  "    - A.test/api:8080,sticky",
  "    - {hosts: [b.test, c.test], path: /b, port: 80, protocol: h2c, http: allow, sticky: false}",
  "    - {hosts: d.test, port: '81', cert: chain, key: key, allow: [10.0.0.1], drain_timeout: 0s}",
).concat("secrets: {chain: {file: ./chain}, key: {external: true}}\n");

function routes(texts: Texts): readonly string[] {
  return routesOf(specOf(texts)).map(printRoute);
}

test("both forms convert like the flag, and survive stack config", () => {
  const expected = [
    "a.test/api:8080,sticky",
    "b.test/b:80,host=c.test,protocol=h2c,http=allow",
    "d.test:81,cert=shop_chain,key=key,allow=10.0.0.1/32,drain-timeout=0s",
  ];
  for (const file of [LONG, `name: shop\n${LONG}`]) {
    const texts = { "compose.yml": file, chain: "1" };
    assert.deepEqual(routes(texts), expected);
    assert.deepEqual(
      shop(texts).spec.secrets.map(({ name }) => name),
      ["shop_chain"],
    );
    assert.deepEqual(routes({ ...texts, "compose.yml": printProject(projectOf(texts)) }), expected);
  }
});

test("a later file replaces the route with the same first host and path", () => {
  const texts = {
    "compose.yml": web("x-tsswarm: {routes: ['a.test:80', 'a.test/api:80']}"),
    "compose.prod.yml": web("x-tsswarm: {routes: [{hosts: A.test, port: 81}, 'b.test:80']}"),
  };
  assert.deepEqual(routes(texts), ["a.test/api:80", "a.test:81", "b.test:80"]);
  assert.deepEqual(routes({ ...texts, "compose.prod.yml": web("x-tsswarm: {routes: !reset []}") }), []);
});

test("errors name the file and the line", () => {
  for (const [value, reason] of [
    ["[80]", /must be a string or a mapping/],
    ["[{hosts: 'a b', port: 80}]", /invalid host "a b"/],
    ["[{hosts: a, port: 80, drain_timeout: soon}]", /soon/],
    ["['a:80,cert=site']", /undefined secret "site"/],
  ] as const) {
    const convert = (): unknown => shop(web(`x-tsswarm: {routes: ${value}}`));
    assert.throws(convert, { message: reason });
    assert.throws(convert, { message: /^compose\.yml:4: / });
  }
});

test("options use the file's names, and survive stack config", () => {
  const file = web(
    "x-tsswarm:",
    "  routes:",
    "    - {hosts: a.test, port: 80, basic_auth: users, error_page: page, hsts: true, rate_limit: 5, body_limit: 1m}",
    "    - {hosts: b.test, port: 80, forward_auth: 'http://web:80/auth', forward_auth_headers: [X-User]}",
    "    - {hosts: c.test, port: 80, response_headers: {X-B: 'a, $$b', Server: null, X-A: 0}}",
    "    - {hosts: d.test, exact: true, redirect: /app, redirect_status: 308}",
    "    - e.test:80,forward-auth=sso_proxy:4180",
  ).concat("name: shop\nsecrets: {users: {external: true}}\nconfigs: {page: {content: sorry}}\n");
  for (const text of [file, printProject(projectOf(file))])
    assert.deepEqual(routes(text), [
      "a.test:80,basic-auth=users,hsts,rate-limit=5/s,body-limit=1m,error-page=shop_page",
      "b.test:80,forward-auth=shop_web:80/auth,forward-auth-header=x-user",
      'c.test:80,response-header=server:,response-header=x-a:0,"response-header=x-b:a, $b"',
      "d.test,exact,redirect=/app,redirect-status=308",
      "e.test:80,forward-auth=sso_proxy:4180/",
    ]);
});
