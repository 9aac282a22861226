// Runs the router's quickest and most important tests with every full suite. `npm run test:http` has the rest.

await import("../http/haproxy/routing.test.ts");
await import("../http/haproxy/matching.test.ts");
await import("../http/haproxy/guards.test.ts");
await import("../http/haproxy/differential.test.ts");
await import("../http/haproxy/clients.test.ts");
await import("../http/haproxy/changes.test.ts");
await import("../http/haproxy/health.test.ts");
await import("../http/haproxy/canary.test.ts");
await import("../http/haproxy/basic-auth.test.ts");
await import("../http/haproxy/forward-auth.test.ts");
await import("../http/haproxy/headers.test.ts");
await import("../http/haproxy/compression.test.ts");
await import("../http/haproxy/limits.test.ts");
await import("../http/haproxy/error-pages.test.ts");
await import("../http/haproxy/https-tasks.test.ts");
await import("../http/haproxy/resending.test.ts");
await import("../http/haproxy/sizes.test.ts");
await import("../http/haproxy/lost-tasks.test.ts");
await import("../http/haproxy/overload.test.ts");
await import("../http/haproxy/dashboard.test.ts");
