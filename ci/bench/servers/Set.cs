// A set of numbers over HTTP. usage: dotnet Set.dll PORT
using System.IO;
using System.Net;
using System.Text;

var listener = new HttpListener();
listener.Prefixes.Add($"http://127.0.0.1:{args[0]}/");
listener.Start();
File.AppendAllText("log", "");
while (true)
{
    var context = await listener.GetContextAsync();
    if (context.Request.HttpMethod == "POST")
    {
        await File.AppendAllTextAsync("log", context.Request.RawUrl[1..] + "\n");
    }
    var elements = string.Join(",", await File.ReadAllLinesAsync("log"));
    context.Response.Close(Encoding.UTF8.GetBytes($"[{elements}]"), false);
}
