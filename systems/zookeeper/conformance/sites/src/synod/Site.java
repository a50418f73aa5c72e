package synod;

import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;

/** The files of two servers, from which either Apache's servers or Synod's nodes run. */
final class Site {
  static final int CLIENT = 0;
  static final int PEER = 1;
  static final int SECURE = 3;
  static final int ADMIN = 4;
  static final int METRICS = 5;
  static final List<Integer> IDS = List.of(1, 2);

  /** Apache's server would open these ports on all interfaces. */
  private static final String ON_LOOPBACK =
      """
      admin.serverAddress=127.0.0.1
      admin.serverPort={admin}
      metricsProvider.httpHost=127.0.0.1
      """;

  final String template;
  private final Synod.Setup setup;
  private final Path folder;
  private final List<String> options = new ArrayList<>();
  private final List<Process> processes = new ArrayList<>();

  Site(Synod.Setup setup, String name) throws IOException {
    this.setup = setup;
    folder = setup.folder().resolve(name);
    Path files = Path.of("systems/zookeeper/conformance/sites/files");
    template = Files.readString(files.resolve(name + ".cfg"));
    for (int id : IDS) {
      Files.createDirectories(data(id));
      Files.writeString(data(id).resolve("myid"), id + "\n");
      Files.writeString(data(id).resolve("zoo.cfg"), settings(id));
    }
    if (has("SASLAuthenticationProvider")) {
      options.add("-Djava.security.auth.login.config=" + setup.folder().resolve("jaas.conf"));
      options.add("-Dzookeeper.fips-mode=false");
    }
  }

  boolean has(String text) {
    return template.contains(text);
  }

  Path data(int id) {
    return folder.resolve("server" + id);
  }

  int port(int id, int offset) {
    return setup.port() + 10 * id + offset;
  }

  String address(int id, int offset) {
    return "127.0.0.1:" + port(id, offset);
  }

  void startApache() throws IOException {
    for (int id : IDS) {
      List<String> command = new ArrayList<>(List.of("java", "-XX:TieredStopAtLevel=1"));
      command.addAll(List.of("-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path")));
      command.addAll(options);
      command.add("org.apache.zookeeper.server.quorum.QuorumPeerMain");
      command.add(data(id).resolve("zoo.cfg").toString());
      start(id, command);
    }
  }

  void startSynod() throws IOException {
    for (int id : IDS) {
      List<String> command = new ArrayList<>(List.of(setup.program(), "start"));
      command.addAll(List.of(data(id).resolve("zoo.cfg").toString(), "--", "--with-parent"));
      command.addAll(List.of("--heartbeat-interval=50", "--election-timeout=2500"));
      start(id, command);
    }
  }

  /** Runs `migrate` on the machine of a server, and returns its exit code and its output. */
  String migrate(int id, String zxid) throws IOException {
    String variable = "SERVER_JVMFLAGS=" + String.join(" ", options);
    String file = data(id) + "/zoo.cfg";
    return Synod.run("env", variable, setup.program(), "migrate", file, "--last-zxid=" + zxid);
  }

  void stop() {
    processes.forEach(Process::destroyForcibly);
    processes.forEach(process -> process.onExit().join());
    processes.clear();
  }

  /** Waits until both servers serve, and returns the id of the leader. */
  int leader() throws Exception {
    await("both serve", () -> ask(1, "srvr").contains("Mode") && ask(2, "srvr").contains("Mode"));
    return ask(1, "srvr").contains("Mode: leader") ? 1 : 2;
  }

  /** Returns the response to a word, which is empty if the server is down. */
  String ask(int id, String word) {
    try (Socket socket = new Socket("127.0.0.1", port(id, CLIENT))) {
      socket.setSoTimeout(Session.TIMEOUT);
      socket.getOutputStream().write(word.getBytes());
      return new String(socket.getInputStream().readAllBytes());
    } catch (IOException down) {
      return "";
    }
  }

  /** Repeats a check until it holds. Fails with the logs if a server ends first. */
  void await(String what, Callable<Boolean> holds) throws Exception {
    for (long began = System.nanoTime(); !holds.call(); TimeUnit.MILLISECONDS.sleep(200)) {
      boolean isLate = System.nanoTime() - began > TimeUnit.MINUTES.toNanos(2);
      if (isLate || !processes.stream().allMatch(Process::isAlive)) {
        throw new AssertionError(what + ":\n" + Files.readString(folder.resolve("log")));
      }
    }
  }

  private void start(int id, List<String> command) throws IOException {
    File log = folder.resolve("log").toFile();
    ProcessBuilder builder = new ProcessBuilder(command).directory(data(id).toFile());
    builder.environment().put("SERVER_JVMFLAGS", String.join(" ", options));
    builder.redirectErrorStream(true).redirectOutput(Redirect.appendTo(log));
    processes.add(builder.start());
  }

  private String settings(int id) {
    String text = template + ON_LOOPBACK;
    text += has("clientPort=") ? "clientPortAddress=127.0.0.1\n" : "";
    text += has("secureClientPort=") ? "secureClientPortAddress=127.0.0.1\n" : "";
    for (int other : IDS) {
      text = text.replace("{server" + other + "}", address(other, PEER) + ":" + port(other, 2));
      text = text.replace("{client" + other + "}", String.valueOf(port(other, CLIENT)));
    }
    var ports = Map.of("client", CLIENT, "secure", SECURE, "admin", ADMIN, "metrics", METRICS);
    for (var port : ports.entrySet()) {
      text = text.replace("{" + port.getKey() + "}", String.valueOf(port(id, port.getValue())));
    }
    return text.replace("{data}", data(id).toString()).replace("{keys}", setup.folder().toString());
  }
}
