import io.github.jopenlibs.vault.SslConfig;
import io.github.jopenlibs.vault.Vault;
import io.github.jopenlibs.vault.VaultConfig;
import io.github.jopenlibs.vault.VaultException;
import io.github.jopenlibs.vault.api.Logical;
import java.io.File;
import java.util.List;
import java.util.Map;

/** KV version 2 through vault-java-driver. clients_test.go explains MODE and MOUNT. */
public class Driver {
    public static void main(String[] args) throws VaultException {
        SslConfig ssl = new SslConfig();
        String ca = System.getenv("VAULT_CACERT");
        if (!ca.isEmpty()) {
            ssl.pemFile(new File(ca));
        }
        Logical kv = Vault.create(new VaultConfig().sslConfig(ssl.build()).build(), 2).logical();
        String folder = System.getenv("MOUNT") + "/app";
        if (System.getenv("MODE").equals("all")) {
            write(kv, folder);
        }
        expect(Map.of("password", "zwei ü"), kv.read(folder + "/db").getData());
        expect(404, kv.read(folder + "/db", true, 1).getRestResponse().getStatus());
        expect(List.of("db"), kv.list(folder).getListData());
    }

    private static void write(Logical kv, String folder) throws VaultException {
        String db = folder + "/db";
        int[] first = {1};
        expect(200, kv.write(db, Map.of("password", "one")).getRestResponse().getStatus());
        kv.write(db, Map.of("password", "zwei ü"));
        kv.delete(db, first);
        expect(404, kv.read(db, true, 1).getRestResponse().getStatus());
        kv.unDelete(db, first);
        expect(Map.of("password", "one"), kv.read(db, true, 1).getData());
        kv.destroy(db, first);
        kv.write(folder + "/gone", Map.of("a", "b"));
        kv.delete(folder + "/gone");
    }

    private static void expect(Object want, Object got) {
        if (!want.equals(got)) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }
}
