// Tests that need root are skipped for other users, so that `npm run test:unit` works for them.

import { type TestContext, type TestOptions, test } from "node:test";

export function testAsRoot(name: string, run: (t: TestContext) => Promise<void>, options: TestOptions = {}): void {
  test(name, { ...options, skip: process.getuid?.() !== 0 && "tests that need root" }, run);
}
