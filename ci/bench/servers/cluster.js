// A set of numbers over HTTP. usage: node cluster.js PORT
const cluster = require("node:cluster");
const fs = require("node:fs");

if (cluster.isPrimary) {
  const log = fs.openSync("log", "a+");
  const elements = fs.readFileSync(log, "utf8").split("\n").filter(Boolean).map(Number);
  cluster.on("message", (worker, added) => {
    if (added !== "") {
      fs.writeSync(log, `${added}\n`);
      elements.push(Number(added));
    }
    worker.send(elements);
  });
  cluster.fork();
  cluster.fork();
} else {
  const waiting = [];
  process.on("message", (elements) => waiting.shift().end(JSON.stringify(elements)));
  const serve = (request, response) => {
    waiting.push(response);
    process.send(request.url.slice(1));
  };
  require("node:http").createServer(serve).listen(Number(process.argv[2]), "127.0.0.1");
}
