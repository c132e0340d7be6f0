import { loadEnv } from "vite";
import { defineConfig } from "vitest/config";

// The address and token of the "rumormill lab" that the development server proxies to.
const env = loadEnv("", ".", "RUMORMILL_");
const lab = env["RUMORMILL_LAB"] ?? "http://127.0.0.1:7117";
const token = env["RUMORMILL_TOKEN"];
// The lab rejects cross-origin requests, so the proxy sets `Origin` to the lab's address.
const headers = { origin: lab, ...(token ? { authorization: `Bearer ${token}` } : {}) };

export default defineConfig({
  // Relative URLs let the lab serve the page under any path.
  base: "./",
  build: {
    target: "es2022",
    outDir: "../crates/lab-server/dist",
    emptyOutDir: true,
    sourcemap: false,
    // A data: URL would need an exception in the lab's content security policy.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    // Ships the licence notices of the bundled dependencies.
    license: { fileName: "licenses.md" },
  },
  server: { proxy: { "/api": { target: lab, ws: true, changeOrigin: true, headers } } },
  test: { include: ["test/unit/**/*.test.ts"], environment: "node" },
});
