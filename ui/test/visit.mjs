// The setup and teardown of a browser test: a real lab, and its page in a real browser.

import { openBrowser, openPage } from "./browser.mjs";
import { startLab } from "./sandbox.mjs";
import { holds, Lab } from "./steps.mjs";

/**
 * Starts a lab, opens its page, runs `tests`, and checks that the console shows no errors.
 *
 * `tests` receives the page and `{ server, open }`; `open` creates another page with empty storage.
 * `expected` matches the console errors that the tests provoke, `args` and `port` are passed to
 * the lab, and the remaining options go to `openPage`.
 */
export async function visit(tests, { expected, args, port, ...options } = {}) {
  const server = await startLab({ args, port });
  let browser;
  try {
    browser = await openBrowser();
    const errors = [];
    const open = async (options, query = "") => {
      const page = await openPage(browser, errors, options);
      await page.goto(server.url + query);
      return new Lab(page, server.url);
    };
    await tests(await open(options), { server, open });
    const unexpected = errors.filter((text) => !expected?.test(text));
    await holds("the console has no error", async () => unexpected.length === 0, 0);
    for (const error of unexpected) console.log(`        ${error}`);
  } finally {
    await browser?.close();
    await server.stop();
  }
}

/** The console error for a request that the lab rejects as invalid. */
export const BAD_REQUEST = /status of 400/;
